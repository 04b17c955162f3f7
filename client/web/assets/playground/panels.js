// The panels around the stage: logs, events, messages, and the state of the controls.
'use strict';

const NODE_IDS = [1, 2, 3, 4, 5, 6, 7];
const FAULTS = ['Drop', 'Delay', 'Reorder', 'Duplicate'];
const SHOWN_INDEXES = 60;

/** @type {Record<string, string>} */
const MEANINGS = {
  PreVoteRequest: 'Asks whether the sender could win an election, without changing any term.',
  PreVoteResponse: 'Reports whether the receiver would get this vote. It is not binding.',
  VoteRequest: 'Asks for a vote. "last" is term/index of the end of the candidate\'s log.',
  VoteResponse: 'Grants one vote per term, and only if the candidate\'s log is up to date.',
  AppendRequest: 'Replicates entries. The follower must already have "prev" (term/index).',
  AppendResponse: 'Confirms that the log equals the leader\'s up to this index.',
  AppendRejection: 'The log lacks the preceding entry. "hint" is where the logs may agree.',
  Heartbeat: 'Resets the follower\'s election timer and carries the commit index.',
  HeartbeatResponse: 'Confirms that the follower still accepts this leader.',
  TimeoutNow: 'Transfers leadership: the receiver starts an election at once.',
};

/**
 * Strings among the children become text, never markup.
 * @param {string} tag @param {Record<string, string | number>} attributes
 * @param {(Node | string)[]} children
 */
function html(tag, attributes, ...children) {
  const element = document.createElement(tag);
  setAttributes(element, attributes);
  element.append(...children);
  return element;
}

/** @param {number[]} ids */
function nodeNames(ids) {
  return ids.map((id) => `n${id}`).join(' ');
}

/** @param {number} ms */
function seconds(ms) {
  return `${(ms / 1000).toFixed(3)} s`;
}

/** @param {Entry} entry */
function entryLabel(entry) {
  if (entry.change === 'leave joint') return entry.change;
  if (entry.change) {
    const steps = entry.change.replace(' explicit', '');
    return steps.replace(/v/g, '+n').replace(/r/g, '−n').replace(/l(\d)/g, 'learner n$1');
  }
  try {
    return decodeURIComponent(entry.value || '');
  } catch (malformed) {
    return entry.value || '';
  }
}

/**
 * The selected node if it leads, even in an old term.
 * @param {State} state @param {number} id
 */
function proposalTarget(state, id) {
  const node = nodeOf(state, id);
  return node.role === 'Leader' && !node.stopped ? node : leaderOf(state);
}

/**
 * The digits of the nodes that the membership form gives this role.
 * @param {string} role
 */
function chosenMembers(role) {
  return NODE_IDS.filter((id) => byId(`member-${id}`).value === role).join('');
}

/** @param {State} state */
function summaryOf(state) {
  const leaders = state.nodes.filter((node) => node.role === 'Leader' && !node.stopped);
  const {voters, outgoing} = membersOf(state);
  const leading = leaders.map(({id, term}) => `n${id} leads term ${term}`);
  const parts = [leading.join(', ') || 'No leader'];
  if (outgoing.length) {
    parts.push(`joint: majorities of {${nodeNames(outgoing)}} and {${nodeNames(voters)}}`);
  } else {
    parts.push(`a majority is ${Math.floor(voters.length / 2) + 1} of ${voters.length}`);
  }
  const sides = sidesOf(state);
  if (sides.length > 1) parts.push(`partitioned: ${sides.map(nodeNames).join(' | ')}`);
  return parts.join(' · ');
}

/** @param {RaftNode} node @param {number} index */
function logCell(node, index) {
  const entry = node.log.find((candidate) => candidate.index === index);
  if (!entry) return html('td', {}, index <= node.last ? '…' : '');
  const status = index <= node.commit ? 'committed' : 'uncommitted';
  const label = entryLabel(entry);
  return html('td', {}, html('div', {
    class: `entry ${status} ${termClass(entry.term)}`,
    title: `${label || 'Empty entry of a new leader'}: term ${entry.term}, ${status}`,
  }, html('small', {}, `t${entry.term}`), html('bdi', {}, label || '∅')));
}

/** @param {RaftNode | undefined} leader @param {RaftNode} node */
function progressText(leader, node) {
  const peer = leader && leader !== node && leader.progress.find(({id}) => id === node.id);
  const probing = peer && peer.state === 'Probe' ? ', probing' : '';
  return peer ? `match ${peer.match}, next ${peer.next}${probing}` : '';
}

/**
 * Keeps a control focusable while it is unavailable.
 * @param {string} id @param {boolean} on
 */
function enable(id, on) {
  setAttributes(byId(id), {'aria-disabled': !on});
}

class Panels {
  constructor() {
    /**
     * What each panel was last drawn from.
     * @type {Map<string, string>}
     */
    this.drawn = new Map();
    byId('cut').append(...NODE_IDS.map((id) =>
      html('button', {'id': `cut-${id}`, 'class': 'compact', 'aria-pressed': 'false'}, `n${id}`)));
    byId('members').append(...NODE_IDS.map((id) => html('label', {}, `n${id}`,
        html('select', {id: `member-${id}`},
            ...['None', 'Voter', 'Learner'].map((role) => html('option', {}, role))))));
    byId('rates').append(...FAULTS.map((fault, i) => html('label', {}, fault,
        html('input', {id: `rate-${i}`, type: 'range', min: 0, max: 100, step: 5, value: 0}),
        html('span', {id: `percent-${i}`, class: 'num'}))));
  }

  /** @param {string} panel @param {unknown} data */
  changed(panel, data) {
    const text = JSON.stringify(data);
    if (this.drawn.get(panel) === text) return false;
    this.drawn.set(panel, text);
    return true;
  }

  /** @param {State} state @param {{node: number, message: number}} selected */
  draw(state, selected) {
    setText(byId('summary'), summaryOf(state));
    setText(byId('clock'), seconds(state.now_ms));
    this.drawLogs(state);
    this.drawEvents(state);
    this.drawNode(state, nodeOf(state, selected.node));
    this.drawMessages(state, selected.message);
    this.drawSettings(state);
  }

  /** @param {State} state */
  drawLogs(state) {
    const leader = leaderOf(state);
    const logs = state.nodes.map(({commit, log}) => [commit, log]);
    if (!this.changed('logs', [logs, leader && [leader.id, leader.progress]])) return;
    const last = Math.max(1, ...state.nodes.map((node) => node.last));
    const first = Math.max(1, last - SHOWN_INDEXES + 1);
    const indexes = Array.from({length: last - first + 1}, (_, i) => first + i);
    const scroller = byId('logs-scroller');
    const atEnd = scroller.scrollLeft + scroller.clientWidth >= scroller.scrollWidth - 4;
    const title = leader ? `Progress at n${leader.id}` : '';
    byId('logs').replaceChildren(
        html('tr', {}, html('th', {}, 'Index'), ...indexes.map((i) => html('th', {}, String(i))),
            html('th', {class: 'progress'}, title)),
        ...state.nodes.map((node) => html('tr', {}, html('th', {scope: 'row'}, `n${node.id}`),
            ...indexes.map((index) => logCell(node, index)),
            html('td', {class: 'progress'}, progressText(leader, node)))));
    const peers = state.nodes.filter((node) => progressText(leader, node));
    byId('progress').replaceChildren(...(peers.length ? [title] : []),
        ...peers.map((node) => html('div', {}, `n${node.id}: ${progressText(leader, node)}`)));
    if (atEnd) scroller.scrollLeft = scroller.scrollWidth;
  }

  /** @param {State} state */
  drawEvents(state) {
    if (!this.changed('events', state.events)) return;
    byId('events').replaceChildren(...[...state.events].reverse().map((event) =>
      html('li', {class: event.by_user ? 'by-user' : ''},
          html('time', {}, (event.at_ms / 1000).toFixed(3)), html('span', {}, event.text))));
  }

  /** @param {State} state @param {RaftNode} node */
  drawNode(state, node) {
    const leader = leaderOf(state);
    const target = proposalTarget(state, node.id);
    const votes = isVoter(node);
    const alone = state.nodes.every((other) => other === node || other.side !== node.side);
    setText(byId('node-title'), `n${node.id} · ${roleOf(state, node)}`);
    setText(byId('node-facts'),
        `vote ${node.vote ? `n${node.vote}` : 'none'} · commit ${node.commit}`);
    setText(byId('stop'), node.stopped ? 'Resume' : 'Stop');
    setText(byId('isolate'), alone && state.nodes.length > 1 ? 'Reconnect' : 'Isolate');
    setText(byId('propose'), target ? `Propose to n${target.id}` : 'Propose');
    enable('isolate', state.nodes.length > 1);
    enable('campaign', votes && !node.stopped && node.role !== 'Leader');
    enable('transfer', Boolean(leader) && leader !== node && votes);
    enable('propose', Boolean(target));
    enable('change-members', Boolean(leader));
    enable('leave', Boolean(leader && leader.outgoing.length));
  }

  /** @param {State} state @param {number} selected */
  drawMessages(state, selected) {
    const overflow = state.overflowed ? `, ${state.overflowed} lost to a full network` : '';
    setText(byId('messages-title'), `Messages in flight: ${state.messages.length}${overflow}`);
    const create = () => html('button', {}, html('i', {}), html('span', {}), html('small', {}));
    syncChildren(byId('messages'), state.messages, create, (button, message) => {
      const [dot, name, arrival] = button.children;
      setAttributes(button, {'aria-pressed': message.id === selected});
      setAttributes(dot, {class: messageClass(message)});
      setText(name, `n${message.from}→n${message.to} ${message.kind}`);
      setText(arrival, message.lost ? 'lost' : `${message.arrival_ms - state.now_ms} ms`);
    });
    const message = state.messages.find(({id}) => id === selected);
    byId('message').hidden = !message;
    if (!message) return;
    setText(byId('message-meaning'), MEANINGS[message.kind] || '');
    setText(byId('message-text'), message.text);
  }

  /**
   * Forms follow the state only when it changes, so that edits survive.
   * @param {State} state
   */
  drawSettings(state) {
    for (const id of NODE_IDS) byId(`cut-${id}`).hidden = nodeOf(state, id).id !== id;
    enable('heal', sidesOf(state).length > 1);
    if (this.changed('rates', state.rates)) {
      state.rates.forEach((rate, i) => (byId(`rate-${i}`).value = String(rate)));
    }
    FAULTS.forEach((_, i) => setText(byId(`percent-${i}`), `${byId(`rate-${i}`).value} %`));
    const members = membersOf(state);
    if (!this.changed('members', members)) return;
    for (const id of NODE_IDS) {
      const role = members.learners.includes(id) ? 'Learner' : 'None';
      byId(`member-${id}`).value = members.voters.includes(id) ? 'Voter' : role;
    }
  }
}
