// The picture of the group: nodes on an ellipse, grouped by partition, and the messages in flight.
'use strict';

/** @typedef {{x: number, y: number}} Point */

const ELLIPSE = {x: 260, y: 218, width: 192, height: 148};
const NODE_RADIUS = 31;
const TIMER_RADIUS = 37;
const PARTITION_GAP = 0.9;
const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');

/** @param {string} id */
function byId(id) {
  return /** @type {HTMLInputElement} */ (document.getElementById(id));
}

/** @param {Element} element @param {Record<string, string | number | boolean>} attributes */
function setAttributes(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (element.getAttribute(name) !== String(value)) element.setAttribute(name, String(value));
  }
}

/**
 * Leaves equal text alone: screen readers announce every change.
 * @param {Element} element @param {string} text
 */
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/**
 * @param {string} tag @param {Record<string, string | number>} attributes
 * @param {Element[]} children
 */
function svg(tag, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  setAttributes(element, attributes);
  element.append(...children);
  return element;
}

/**
 * Keeps one child for each item, so that focus and clicks survive a redraw.
 * @template {{id: number}} T
 * @param {Element} parent @param {T[]} items @param {() => Element} create
 * @param {(element: Element, item: T) => void} update
 */
function syncChildren(parent, items, create, update) {
  const unused = new Map([...parent.children].map((e) => [Number(e.getAttribute('data-id')), e]));
  for (const item of items) {
    const element = unused.get(item.id) || parent.appendChild(create());
    unused.delete(item.id);
    setAttributes(element, {'data-id': item.id});
    update(element, item);
  }
  for (const element of unused.values()) element.remove();
}

/** @param {number} term */
function termClass(term) {
  return term === 0 ? 'term-0' : `term-${1 + ((term - 1) % 8)}`;
}

/** @param {State} state @param {RaftNode} node */
function roleOf(state, node) {
  const {voters, outgoing, learners} = membersOf(state);
  if (node.stopped) return 'Stopped';
  // A node that has not learned of its removal or demotion still campaigns.
  if (node.role === 'PreCandidate') return 'Pre-candidate';
  if (node.role !== 'Follower') return node.role;
  if (learners.includes(node.id)) return 'Learner';
  return voters.includes(node.id) || outgoing.includes(node.id) ? 'Follower' : 'Not a member';
}

/**
 * In its own configuration.
 * @param {RaftNode} node
 */
function isVoter(node) {
  return node.voters.includes(node.id) || node.outgoing.includes(node.id);
}

/**
 * The nodes of each side of the partition.
 * @param {State} state
 */
function sidesOf(state) {
  const sides = [...new Set(state.nodes.map((node) => node.side))];
  return sides.map((side) => state.nodes.filter((node) => node.side === side).map(({id}) => id));
}

/** @param {Message} message */
function messageClass(message) {
  const kinds = {Vote: 'vote', TimeoutNow: 'vote', Append: 'append', Heartbeat: 'heartbeat'};
  const [, kind] = Object.entries(kinds).find(([part]) => message.kind.includes(part)) || [];
  const response = message.refusal || message.kind.endsWith('Response');
  return `${message.refusal ? 'refusal' : kind}${response ? ' response' : ''}`;
}

/** @param {Message} message */
function messageGlyph(message) {
  if (message.refusal) return '✕';
  if (message.kind.startsWith('Heartbeat')) return '';
  if (message.kind.endsWith('Response')) return '✓';
  if (message.kind === 'AppendRequest') return String(message.entries);
  return message.kind === 'TimeoutNow' ? '!' : message.kind[0];
}

class Stage {
  constructor() {
    /** @type {Map<number, Point>} */
    this.positions = new Map();
  }

  /**
   * Moves the nodes towards their places. Returns whether they still move.
   * @param {State} state
   */
  arrange(state) {
    const sides = sidesOf(state);
    const gap = sides.length > 1 ? PARTITION_GAP : 0;
    const slots = state.nodes.length + gap * sides.length;
    const scale = state.nodes.length > 1 ? 1 : 0;
    // With a partition, the first side is centred on the left.
    let slot = gap ? -slots / 4 - (sides[0].length - 1) / 2 : 0;
    let moving = false;
    for (const side of sides) {
      for (const id of side) {
        const angle = (2 * Math.PI * slot++) / slots;
        const x = ELLIPSE.x + scale * ELLIPSE.width * Math.sin(angle);
        const y = ELLIPSE.y - scale * ELLIPSE.height * Math.cos(angle);
        const old = this.positions.get(id) || {x, y};
        const far = !reducedMotion.matches && Math.hypot(x - old.x, y - old.y) > 1;
        const left = far ? 0.8 : 0;
        this.positions.set(id, {x: x + (old.x - x) * left, y: y + (old.y - y) * left});
        moving = moving || far;
      }
      slot += gap;
    }
    return moving;
  }

  /** @param {number} id */
  at(id) {
    return this.positions.get(id) || ELLIPSE;
  }

  /**
   * Returns whether another frame is needed.
   * @param {State} state @param {{node: number, message: number}} selected
   */
  draw(state, selected) {
    const moving = this.arrange(state);
    const sides = sidesOf(state);
    const point = (/** @type {number} */ id) => `${this.at(id).x} ${this.at(id).y}`;
    const islands = sides.length > 1 ? sides.map((side, id) => ({id, side})) : [];
    syncChildren(byId('islands'), islands, () => svg('path', {}), (path, {side}) =>
      setAttributes(path, {d: `M${side.map(point).join('L')}Z`}));
    const links = sides.flatMap((side) =>
      side.flatMap((a) => side.filter((b) => a < b).map((b) => `M${point(a)}L${point(b)}`)));
    setAttributes(byId('links'), {d: links.join('')});
    syncChildren(byId('nodes'), state.nodes, createNode, (element, node) =>
      this.drawNode(element, state, node, node.id === selected.node));
    syncChildren(byId('packets'), state.messages, createPacket, (element, message) =>
      this.drawPacket(element, message, message.id === selected.message));
    return moving;
  }

  /**
   * @param {Element} element @param {State} state @param {RaftNode} node
   * @param {boolean} selected
   */
  drawNode(element, state, node, selected) {
    const role = roleOf(state, node);
    const {x, y} = this.at(node.id);
    setAttributes(element, {
      'class': `node ${termClass(node.term)}`,
      'data-role': role,
      'transform': `translate(${x} ${y})`,
      'aria-label': `n${node.id}, ${role}, term ${node.term}`,
      'aria-pressed': selected,
    });
    const [, , timer, , name, term, label] = element.children;
    const campaigns = node.role !== 'Leader' && isVoter(node);
    const left = campaigns ? 100 - (100 * node.elapsed_ms) / node.timeout_ms : 0;
    setAttributes(timer, {'stroke-dasharray': `${left} 100`});
    setText(name, `n${node.id}`);
    setText(term, `term ${node.term}`);
    const voted = role === 'Follower' && node.vote && node.vote !== node.id && !node.leader;
    // Labels point away from the centre, where the messages are.
    const above = role === 'Leader' ? -59 : -47;
    setAttributes(label, {y: y < ELLIPSE.y - 20 ? above : 57});
    setText(label, voted ? `Voted for n${node.vote}` : role);
  }

  /** @param {Element} element @param {Message} message @param {boolean} selected */
  drawPacket(element, message, selected) {
    const [from, to] = [this.at(message.from), this.at(message.to)];
    const length = Math.hypot(to.x - from.x, to.y - from.y) || 1;
    const [dx, dy] = [(to.x - from.x) / length, (to.y - from.y) / length];
    const third = (Math.floor(message.permille / 334) + 0.5) / 3;
    const progress = reducedMotion.matches ? third : message.permille / 1000;
    // A lost message stops halfway and fades. The two directions of a link have separate lanes.
    const travelled = message.lost ? Math.min(progress, 0.5) : progress;
    const margin = NODE_RADIUS + 16;
    const along = margin + (length - 2 * margin) * travelled;
    const [x, y] = [from.x + dx * along - dy * 8, from.y + dy * along + dx * 8];
    setAttributes(element, {
      class: `packet ${messageClass(message)}${selected ? ' selected' : ''}`,
      transform: `translate(${x} ${y})`,
      opacity: message.lost ? Math.min(0.6, 1.3 - 1.2 * progress) : 1,
    });
    const [, trail, , glyph] = element.children;
    setAttributes(trail, {x1: -9 * dx, y1: -9 * dy, x2: -22 * dx, y2: -22 * dy});
    setText(glyph, messageGlyph(message));
  }
}

function createNode() {
  return svg('g', {role: 'button', tabindex: 0},
      svg('circle', {class: 'halo', r: TIMER_RADIUS + 5}),
      svg('circle', {class: 'body', r: NODE_RADIUS}),
      svg('circle', {class: 'timer', r: TIMER_RADIUS, pathLength: 100, transform: 'rotate(-90)'}),
      svg('path', {class: 'crown', d: 'M-13-35l-3-16 9 7 7-11 7 11 9-7-3 16z'}),
      svg('text', {class: 'name', y: -1}),
      svg('text', {class: 'term', y: 15}),
      svg('text', {class: 'label'}));
}

function createPacket() {
  return svg('g', {},
      svg('circle', {class: 'halo', r: 16}),
      svg('line', {}),
      svg('circle', {class: 'body', r: 9}),
      svg('text', {y: 4}));
}
