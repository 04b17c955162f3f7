// The simulation (client/web/playground, as WebAssembly) and the record of a run. The playground's
// files are classic scripts, not modules, so that they also work concatenated in one local file.
'use strict';

/**
 * @typedef {{index: number, term: number, value?: string, change?: string}} Entry
 * @typedef {{id: number, match: number, next: number, state: string}} Progress
 * @typedef {{id: number, stopped: boolean, side: number, role: string, leader: number,
 *   term: number, vote: number, commit: number, last: number, elapsed_ms: number,
 *   timeout_ms: number, voters: number[], outgoing: number[], learners: number[],
 *   progress: Progress[], log: Entry[]}} RaftNode
 * @typedef {{id: number, kind: string, from: number, to: number, text: string, entries: number,
 *   refusal: boolean, lost: boolean, arrival_ms: number, permille: number}} Message
 * @typedef {{id: number, at_ms: number, by_user: boolean, text: string}} RaftEvent
 * @typedef {{now_ms: number, overflowed: number, rates: number[], nodes: RaftNode[],
 *   messages: Message[], events: RaftEvent[]}} State
 */

const MAX_TIME_MS = 600000;
const MAX_LINK_LENGTH = 260000;
const MAX_STEP_MS = 1000;
const WASI_NOT_SUPPORTED = 52;

/** An instance of the WebAssembly module. */
class Core {
  /** @param {BufferSource} bytes */
  static async load(bytes) {
    const module = await WebAssembly.compile(bytes);
    const core = new Core();
    // The C library imports system calls, but needs only an empty environment and standard error.
    /** @type {Record<string, Function>} */
    const wasi = {};
    for (const {name} of WebAssembly.Module.imports(module)) wasi[name] = () => WASI_NOT_SUPPORTED;
    wasi.environ_sizes_get = core.reportEmptyEnvironment.bind(core);
    wasi.fd_write = core.collectOutput.bind(core);
    core.exports = (await WebAssembly.instantiate(module, {wasi_snapshot_preview1: wasi})).exports;
    core.exports._initialize();
    return core;
  }

  constructor() {
    /** @type {Record<string, any>} */
    this.exports = {};
    this.output = '';
  }

  /** Views of the memory become invalid when it grows. */
  bytes() {
    return new Uint8Array(this.exports.memory.buffer);
  }

  /** @param {number} count @param {number} size Addresses of the results. */
  reportEmptyEnvironment(count, size) {
    for (const address of [count, size]) this.bytes().fill(0, address, address + 4);
    return 0;
  }

  /** @param {number} _file @param {number} pieces @param {number} count @param {number} result */
  collectOutput(_file, pieces, count, result) {
    const words = new Uint32Array(this.exports.memory.buffer);
    words[result / 4] = 0;
    for (let i = 0; i < count; i++) {
      const [address, size] = words.subarray(pieces / 4 + 2 * i);
      this.output += new TextDecoder().decode(this.bytes().subarray(address, address + size));
      words[result / 4] += size;
    }
    return 0;
  }

  /**
   * Calls an export whose last parameter and result are C strings.
   * @param {string} name @param {number[]} numbers @param {string} text
   */
  call(name, numbers, text) {
    const input = new TextEncoder().encode(`${text}\0`);
    const argument = this.exports.malloc(input.length);
    this.bytes().set(input, argument);
    const result = this.exports[name](...numbers, argument);
    const bytes = this.bytes();
    const output = new TextDecoder().decode(bytes.subarray(result, bytes.indexOf(0, result)));
    this.exports.free(argument);
    this.exports.free(result);
    return output;
  }
}

/** A command that the simulation refused. Other exceptions are bugs. */
class Refusal extends Error {}

/** The start command and the timed actions, which together determine every state of a run. */
class Run {
  /** @param {Core} core */
  constructor(core) {
    this.core = core;
    this.session = core.exports.session_create();
    this.start = 'start:0:1:1:1';
    /** @type {{at: number, command: string}[]} */
    this.actions = [];
    /** The number of actions that lie in the past. */
    this.applied = 0;
    /** The latest time that this run has reached. */
    this.end = 0;
    /** The time that the simulation was last asked to reach; after a crash, `state` is older. */
    this.goal = 0;
    this.execute(this.start);
    /** @type {State} */
    this.state = this.execute('state');
  }

  /** @param {string} command */
  execute(command) {
    const result = JSON.parse(this.core.call('session_execute', [this.session], command));
    if (result.error) throw new Refusal(result.error);
    return result;
  }

  refresh() {
    this.state = this.execute('state');
    this.end = Math.max(this.end, this.state.now_ms);
  }

  /** @param {string} start */
  begin(start) {
    this.execute(start);
    Object.assign(this, {start, actions: [], applied: 0, end: 0, goal: 0});
    this.refresh();
  }

  /**
   * Goes back by replaying from the start.
   * @param {number} time
   */
  seek(time) {
    this.goal = time;
    if (time < this.state.now_ms) {
      this.execute(this.start);
      this.applied = 0;
    }
    for (const {at, command} of this.actions.slice(this.applied)) {
      if (at > time) break;
      this.execute(`${at}:${command}`);
      this.applied++;
    }
    this.execute(String(time));
    this.refresh();
  }

  /** Advances to the next visible change or recorded action. */
  step() {
    const next = this.actions[this.applied];
    this.goal = Math.min(this.state.now_ms + MAX_STEP_MS, next ? next.at : MAX_TIME_MS);
    this.execute(`step:${this.goal}`);
    this.refresh();
    this.seek(this.state.now_ms);
  }

  /**
   * Acts now, and discards the recorded future.
   * @param {string} command
   */
  act(command) {
    const at = this.state.now_ms;
    const recorded = this.actions;
    // Recorded first, so that the report of a crash includes the action.
    this.actions = [...recorded.slice(0, this.applied), {at, command}];
    try {
      this.execute(`${at}:${command}`);
    } catch (error) {
      if (error instanceof Refusal) this.actions = recorded;
      throw error;
    }
    this.applied++;
    this.end = at;
    this.refresh();
  }

  /** The run as the fragment of a link that opens at `time`. */
  toFragment(time = this.state.now_ms) {
    const actions = this.actions.map(({at, command}) => `${at}:${command}`);
    return [this.start, ...actions, time].join(',');
  }

  /**
   * The fragment is untrusted: the simulation validates each action.
   * @param {string} fragment
   */
  openFragment(fragment) {
    if (fragment.length > MAX_LINK_LENGTH) {
      throw new Refusal(`a link has at most ${MAX_LINK_LENGTH} characters`);
    }
    const [start, ...actions] = fragment.split(',');
    const time = actions.pop() || '';
    if (!start.startsWith('start:') || !/^\d+$/.test(time)) {
      throw new Refusal('a link begins with "start:" and ends with a time; is it complete?');
    }
    this.begin(start);
    for (const action of actions) {
      const parts = /^(\d+):(.+)$/.exec(action);
      if (!parts) throw new Refusal(`"${action.slice(0, 40)}" is not TIME:ACTION`);
      this.applied = this.actions.push({at: Number(parts[1]), command: parts[2]});
      this.execute(action);
    }
    this.refresh();
    this.seek(Number(time));
  }
}

/** @param {State} state @param {number} id */
function nodeOf(state, id) {
  return state.nodes.find((node) => node.id === id) || state.nodes[0];
}

/**
 * The running leader with the highest term.
 * @param {State} state @returns {RaftNode | undefined}
 */
function leaderOf(state) {
  const leaders = state.nodes.filter((node) => node.role === 'Leader' && !node.stopped);
  return leaders.sort((a, b) => b.term - a.term)[0];
}

/**
 * The latest committed configuration.
 * @param {State} state
 */
function membersOf(state) {
  const {voters, outgoing, learners} = state.nodes.reduce((a, b) => (b.commit > a.commit ? b : a));
  return {voters, outgoing, learners};
}
