// Connects the controls to the run, and plays it in the chosen fraction of real time.
'use strict';

const MAX_FRAME_MS = 100;
const NOTICE_MS = 6000;

class Playground {
  /** @param {Run} run */
  constructor(run) {
    this.run = run;
    this.stage = new Stage();
    this.panels = new Panels();
    this.selected = {node: 1, message: 0};
    /**
     * The scenario, until the user acts.
     * @type {{guide: Guide, ends: number[]} | null}
     */
    this.guided = null;
    this.playing = false;
    /** Virtual time that has passed, but is less than the simulation's millisecond. */
    this.remainder = 0;
    this.lastFrame = 0;
    this.frameRequested = false;
    this.noticeTimer = 0;
  }

  // --- Time ---

  /** @param {boolean} playing */
  setPlaying(playing) {
    this.playing = playing;
    this.lastFrame = performance.now();
  }

  /** The step of the scenario that contains the current time, or -1. */
  guideStep() {
    return this.guided ? this.guided.ends.findIndex((end) => end >= this.run.state.now_ms) : -1;
  }

  /** Playing pauses at the end of each step of a scenario. */
  nextPause() {
    const ends = this.guided ? this.guided.ends : [];
    return ends.find((end) => end > this.run.state.now_ms) || MAX_TIME_MS;
  }

  advance() {
    const now = performance.now();
    this.remainder += Math.min(now - this.lastFrame, MAX_FRAME_MS) * Number(byId('speed').value);
    this.lastFrame = now;
    const pause = this.nextPause();
    const time = Math.min(this.run.state.now_ms + Math.floor(this.remainder), pause);
    this.remainder %= 1;
    this.run.seek(time);
    if (time === pause) this.setPlaying(false);
    if (time === MAX_TIME_MS) this.notify('A run ends after 10 minutes. Start a new run.');
  }

  requestFrame() {
    if (this.frameRequested) return;
    this.frameRequested = true;
    requestAnimationFrame(() => {
      this.frameRequested = false;
      this.attempt(() => this.playing && this.advance());
    });
  }

  // --- Drawing ---

  /**
   * Runs a handler, reports its refusal and redraws.
   * @param {() => unknown} handler
   */
  attempt(handler) {
    try {
      handler();
    } catch (error) {
      if (!(error instanceof Refusal)) {
        showFailure(`The simulation failed: ${this.run.core.output || error}. Please report this ` +
            `run: #${this.run.toFragment(this.run.goal)}`);
        throw error;
      }
      this.notify(`Not possible: ${error.message}.`);
    }
    this.draw();
  }

  /** @param {string} text @param {boolean} lasting Whether it stays until the next click. */
  notify(text, lasting = false) {
    setText(byId('notice'), text);
    clearTimeout(this.noticeTimer);
    if (text && !lasting) this.noticeTimer = setTimeout(() => this.notify(''), NOTICE_MS);
  }

  draw() {
    const {state, end, actions, applied} = this.run;
    const moving = this.stage.draw(state, this.selected);
    this.panels.draw(state, this.selected);
    this.drawGuide();
    setText(byId('play'), this.playing ? 'Pause' : 'Play');
    Object.assign(byId('timeline'), {max: end, value: state.now_ms});
    const past = actions.slice(0, applied);
    const proposals = past.filter(({command}) => command.startsWith('propose:')).length;
    setAttributes(byId('value'), {placeholder: `x=${proposals + 1}`});
    if (this.playing || moving) this.requestFrame();
  }

  drawGuide() {
    const index = this.guideStep();
    const guide = this.guided && index >= 0 ? this.guided.guide : null;
    byId('guide').hidden = !guide;
    byId('invitation').hidden = Boolean(guide);
    for (const each of GUIDES) setAttributes(byId(each.id), {'aria-pressed': each === guide});
    if (!guide) return;
    setText(byId('guide-heading'), guide.steps[index].title);
    setText(byId('guide-text'), guide.steps[index].text);
    setText(byId('guide-progress'), `Step ${index + 1} of ${guide.steps.length}`);
    setText(byId('guide-next'), index + 1 < guide.steps.length ? 'Next' : 'Keep playing');
    enable('guide-back', index > 0);
  }

  // --- Runs ---

  /** @param {boolean} playing */
  onRunOpened(playing) {
    const [, seed, count, preVote, checkQuorum] = this.run.start.split(':');
    byId('seed').value = seed;
    byId('count').value = count;
    byId('pre-vote').checked = preVote === '1';
    byId('check-quorum').checked = checkQuorum === '1';
    byId('link').hidden = true;
    this.selected = {node: 1, message: 0};
    this.guided = null;
    this.panels.drawn.clear();
    this.setPlaying(playing && !reducedMotion.matches);
  }

  /** @param {string} start */
  begin(start) {
    this.run.begin(start);
    this.onRunOpened(true);
  }

  /** @param {Guide} guide */
  beginGuide(guide) {
    const ends = recordGuide(this.run, guide);
    this.onRunOpened(false);
    this.guided = {guide, ends};
    this.playGuideStep(0);
    // On a phone, the explanation and the stage fit on the screen only without the menu.
    if (matchMedia('(max-width: 760px)').matches) {
      this.drawGuide();
      byId('guide').scrollIntoView();
    }
  }

  /** @param {number} index */
  playGuideStep(index) {
    if (!this.guided) return;
    const {ends} = this.guided;
    const jump = reducedMotion.matches && index < ends.length;
    this.run.seek(jump ? ends[index] : index === 0 ? 0 : ends[index - 1] + 1);
    this.setPlaying(!jump && this.run.state.now_ms !== ends[index]);
  }

  openLocation() {
    this.notify('');
    const fragment = location.hash.slice(1);
    const guide = GUIDES.find(({id}) => id === fragment);
    if (guide) return this.beginGuide(guide);
    try {
      if (fragment) {
        this.run.openFragment(fragment);
        return this.onRunOpened(false);
      }
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      this.notify(`This link cannot be replayed: ${error.message} (a new run was started).`, true);
    }
    this.begin(`start:${Math.floor(Math.random() * 10000)}:5:1:1`);
  }

  share() {
    this.setPlaying(false);
    history.replaceState(null, '', `#${this.run.toFragment()}`);
    const link = Object.assign(byId('link'), {value: location.href, hidden: false});
    link.focus();
    link.select();
    // Pages over plain HTTP have no clipboard, except on loopback.
    Promise.resolve().then(() => navigator.clipboard.writeText(link.value)).then(
        () => this.notify('Link copied. It opens this run at this moment.'),
        () => this.notify('Copy the selected link. It opens this run at this moment.'));
  }

  /** The run has changed, so a reload or a copy of the address would open another one. */
  forgetLink() {
    byId('link').hidden = true;
    if (location.hash) history.replaceState(null, '', location.href.split('#')[0]);
  }

  // --- Actions ---

  /** @param {string} command */
  act(command) {
    this.run.act(command);
    this.guided = null;
    this.forgetLink();
  }

  leaderId(leader = leaderOf(this.run.state)) {
    if (!leader) throw new Refusal('there is no leader; wait for an election or start one');
    return leader.id;
  }

  node() {
    return nodeOf(this.run.state, this.selected.node);
  }

  /**
   * Cuts the nodes off from all others, and keeps existing partitions.
   * @param {number[]} ids
   */
  cutOff(ids) {
    const rest = sidesOf(this.run.state).map((side) => side.filter((id) => !ids.includes(id)));
    this.partition([...rest, ids]);
  }

  /** @param {number[][]} sides */
  partition(sides) {
    // The largest side stays unnamed, so that nodes that are added later join it.
    const named = sides.filter((side) => side.length).sort((a, b) => b.length - a.length).slice(1);
    this.act(named.length ? `partition:${named.map((side) => side.join('')).join('-')}` : 'heal');
  }

  toggleIsolation() {
    const {id} = this.node();
    const sides = sidesOf(this.run.state).sort((a, b) => b.length - a.length);
    const others = sides.filter((side) => !side.includes(id));
    if (!sides.some((side) => side.length === 1 && side[0] === id)) return this.cutOff([id]);
    if (!others.length) throw new Refusal('there is no other node');
    others[0].push(id);
    this.partition(others);
  }

  cutOffChosen() {
    const {nodes} = this.run.state;
    const ids = nodes.map(({id}) => id).filter((id) => byId(`cut-${id}`).ariaPressed === 'true');
    if (ids.length === 0 || ids.length === nodes.length) {
      throw new Refusal('first choose some of the nodes, but not all');
    }
    this.cutOff(ids);
    for (const id of ids) byId(`cut-${id}`).ariaPressed = 'false';
  }

  propose() {
    const field = byId('value');
    // The round trip replaces half a surrogate pair, which has no percent-encoding.
    const text = new TextDecoder().decode(new TextEncoder().encode(field.value));
    const value = encodeURIComponent(text.trim() || field.placeholder).replace(/%3D/g, '=');
    const target = proposalTarget(this.run.state, this.selected.node);
    this.act(`propose:${this.leaderId(target)}:${value}`);
    field.value = '';
  }
}

/**
 * @param {Playground} page @param {string} id @param {string} type
 * @param {(event: Event) => unknown} handler
 */
function listen(page, id, type, handler) {
  byId(id).addEventListener(type, (event) => {
    if (type === 'submit') event.preventDefault();
    if (type === 'click') page.notify('');
    page.attempt(() => handler(event));
  });
}

/**
 * The id of the node or message that an event refers to, or 0.
 * @param {Event} event
 */
function targetId(event) {
  const element = /** @type {Element} */ (event.target).closest('[data-id]');
  return element ? Number(element.getAttribute('data-id')) : 0;
}

/** @param {string} id */
function flag(id) {
  return Number(byId(id).checked);
}

/** @param {Playground} page */
function connectButtons(page) {
  const {run} = page;
  /** @type {Record<string, () => unknown>} */
  const buttons = {
    'play': () => page.setPlaying(!page.playing),
    'step': () => {
      page.setPlaying(false);
      run.step();
    },
    'replay': () => {
      run.seek(0);
      page.setPlaying(true);
    },
    'share': () => page.share(),
    'guide-back': () => page.playGuideStep(Math.max(0, page.guideStep() - 1)),
    'guide-next': () => page.playGuideStep(page.guideStep() + 1),
    'stop': () => page.act(`${page.node().stopped ? 'resume' : 'stop'}:${page.node().id}`),
    'restart': () => page.act(`restart:${page.node().id}`),
    'isolate': () => page.toggleIsolation(),
    'campaign': () => page.act(`campaign:${page.node().id}`),
    'transfer': () => page.act(`transfer:${page.leaderId()}:${page.node().id}`),
    'partition': () => page.cutOffChosen(),
    'heal': () => page.act('heal'),
    'change-members': () => page.act(['members', page.leaderId(), chosenMembers('Voter'),
      chosenMembers('Learner'), flag('stay-joint')].join(':')),
    'leave': () => page.act(`leave:${page.leaderId()}`),
  };
  for (const action of ['drop', 'delay', 'deliver', 'duplicate']) {
    buttons[action] = () => page.act(`${action}:${page.selected.message}`);
  }
  for (const id of NODE_IDS) {
    const button = byId(`cut-${id}`);
    buttons[button.id] = () => (button.ariaPressed = String(button.ariaPressed !== 'true'));
  }
  for (const guide of GUIDES) {
    byId('guides').append(html('button', {id: guide.id}, guide.title));
    buttons[guide.id] = () => {
      page.beginGuide(guide);
      page.forgetLink();
    };
  }
  for (const [id, handler] of Object.entries(buttons)) listen(page, id, 'click', handler);
}

/** @param {Playground} page */
function connectInputs(page) {
  const selectMessage = (/** @type {Event} */ event) => {
    // The list's scrollbar or blank area.
    if (!targetId(event)) return;
    page.setPlaying(false);
    page.selected.message = targetId(event);
  };
  // A moving message may have left the pointer before a click is complete.
  listen(page, 'packets', 'pointerdown', selectMessage);
  // A touch may begin a swipe that scrolls the list, so it selects only with its click.
  listen(page, 'messages', 'pointerdown', (event) =>
    /** @type {PointerEvent} */ (event).pointerType === 'mouse' && selectMessage(event));
  listen(page, 'messages', 'focusin', (event) => targetId(event) && page.setPlaying(false));
  listen(page, 'messages', 'click', selectMessage);
  listen(page, 'nodes', 'click', (event) => (page.selected.node = targetId(event)));
  listen(page, 'timeline', 'input', () => {
    page.setPlaying(false);
    page.run.seek(Number(byId('timeline').value));
  });
  listen(page, 'rates', 'input', () => null);
  listen(page, 'rates', 'change', () =>
    page.act(['rates', ...FAULTS.map((_, i) => byId(`rate-${i}`).value)].join(':')));
  listen(page, 'propose-form', 'submit', () => page.propose());
  listen(page, 'new-form', 'submit', () => {
    page.begin(['start', byId('seed').valueAsNumber, byId('count').valueAsNumber,
      flag('pre-vote'), flag('check-quorum')].join(':'));
    page.forgetLink();
  });
  addEventListener('hashchange', () => page.attempt(() => page.openLocation()));
  addEventListener('keydown', (event) => {
    const target = /** @type {Element} */ (event.target);
    if (event.ctrlKey || event.metaKey || event.altKey || target.matches('input, select')) return;
    // A click leaves the focus on the selected node, where Space must still play.
    if (target.matches('.node[aria-pressed="false"]') && [' ', 'Enter'].includes(event.key)) {
      page.attempt(() => (page.selected.node = targetId(event)));
    } else if (event.key === '.') {
      byId('step').click();
    } else if (event.key === ' ' && !target.matches('button, summary')) {
      byId('play').click();
    } else {
      return;
    }
    event.preventDefault();
  });
}

/** @param {string} text */
function showFailure(text) {
  Object.assign(byId('failure'), {textContent: text, hidden: false});
  byId('playground').hidden = true;
}

/** The single-file page contains the module (cmake/InlinePage.cmake); the served one fetches it. */
async function moduleBytes() {
  const inline = document.getElementById('module');
  document.body.classList.toggle('single-file', Boolean(inline));
  if (inline) return Uint8Array.from(atob(inline.textContent || ''), (c) => c.charCodeAt(0));
  if (location.protocol === 'file:') {
    throw new Error('this is only its source. Open raft-playground.html, which the build creates');
  }
  const response = await fetch('core.wasm');
  if (response.status === 404) {
    byId('download').hidden = true;
    throw new Error('this program was built without the WebAssembly toolchain. Run ' +
        '"deploy/install-packages build", then configure and build again');
  }
  if (!response.ok) throw new Error(`core.wasm: HTTP status ${response.status}`);
  return response.arrayBuffer();
}

function applyConsoleTheme() {
  try {
    document.documentElement.dataset.theme = localStorage.getItem('flotilla-theme') || '';
  } catch (denied) {
    // Without storage the theme follows the system.
  }
}

applyConsoleTheme();
/** The page, once the core is loaded; for tests and the browser's console. */
const playground = moduleBytes().then(Core.load).then((core) => {
  const page = new Playground(new Run(core));
  connectButtons(page);
  connectInputs(page);
  byId('playground').hidden = false;
  page.attempt(() => page.openLocation());
  return page;
}).catch((error) => showFailure(`The playground cannot start: ${error.message}.`));
