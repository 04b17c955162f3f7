// The guided scenarios. A step acts and then runs until its condition holds; nothing in the core is
// scripted. tests/web/playground_test.py checks each text's claims against the core's state.
'use strict';

/**
 * @typedef {{title: string, text: string, act?: (state: State) => string[],
 *   until: (state: State) => boolean}} GuideStep
 * @typedef {{id: string, title: string, start: string, steps: GuideStep[]}} Guide
 */

const MAX_GUIDE_STEP_MS = 5000;

/** @param {number} index @param {number[]} ids @returns {(state: State) => boolean} */
const committedOn = (index, ids) => (state) => ids.every((id) => nodeOf(state, id).commit >= index);

/** @param {State} state @param {number} from @param {number} to */
const messageId = (state, from, to) =>
  state.messages.filter((message) => message.from === from && message.to === to)[0].id;

/** @type {Guide} */
const SPLIT_VOTE = {
  id: 'split-vote',
  title: 'Split vote',
  start: 'start:1:4:0:0',
  steps: [{
    title: 'No leader yet',
    text: `Four followers wait for a leader. The ring around each is its election timer, drawn at
      random between 400 and 800 ms. Pre-vote is off in this scenario.`,
    until: (state) => state.now_ms >= 50,
  }, {
    title: 'Two candidates at once',
    text: `Suppose that n1 and n3 time out together. Both start term 1, vote for themselves and ask
      the others for their votes. A candidate needs three of the four.`,
    act: () => ['campaign:1', 'campaign:3'],
    until: (state) => state.messages.every((message) => message.permille > 300),
  }, {
    title: 'One vote per term',
    text: `Two requests are delayed, so n1 reaches n2 first, and n3 reaches n4 first. A node votes
      for the first suitable candidate and writes that vote to disk before it responds.`,
    act: (state) => [`delay:${messageId(state, 1, 4)}`, `delay:${messageId(state, 3, 2)}`],
    until: (state) => state.nodes.every((node) => node.vote !== 0),
  }, {
    title: 'Two against two',
    text: `The late requests are refused, because all four nodes have voted. Neither candidate can
      reach three votes, and both become followers again. Term 1 will never have a leader.`,
    until: (state) => state.messages.length === 0,
  }, {
    title: 'Randomness breaks the tie',
    text: `The timers differ, so one usually expires well before the others. That node starts
      term 2, in which every node may vote again.`,
    until: (state) => state.nodes.some((node) => node.term === 2),
  }, {
    title: 'A leader',
    text: `Its requests arrive before another timer expires, and it wins. It then commits an empty
      entry of its own term. The split vote cost one timeout, but never risked two leaders.`,
    until: committedOn(1, [1, 2, 3, 4]),
  }],
};

/** @type {Guide} */
const ISOLATED_LEADER = {
  id: 'isolated-leader',
  title: 'Isolated leader',
  start: 'start:1:5:1:1',
  steps: [{
    title: 'Elect a leader',
    text: `n1 first asks whether it could win (pre-vote), then wins term 1. Its heartbeats keep
      resetting the followers' election timers.`,
    act: () => ['campaign:1'],
    until: (state) => nodeOf(state, 1).commit === 1,
  }, {
    title: 'Commit a write',
    text: `n1 appends x=1 and replicates it. The entry is committed as soon as three of the five
      nodes have stored it. The followers learn that from the next heartbeat.`,
    act: () => ['propose:1:x=1'],
    until: committedOn(2, [1, 2, 3, 4, 5]),
  }, {
    title: 'The network splits',
    text: `n1 and n2 are cut off. n1 cannot know that yet and accepts x=2. Only two of five nodes
      store the entry, so it stays uncommitted and its client gets no response.`,
    act: () => ['partition:12', 'propose:1:x=2'],
    until: (state) => nodeOf(state, 2).last === 3,
  }, {
    title: 'Two leaders, two terms',
    text: `The majority receives no heartbeats and elects n3 in term 2, while n1 still leads term 1.
      This is safe: only n3 can reach a majority, so only n3 can commit.`,
    until: (state) => state.nodes.some((node) => node.role === 'Leader' && node.term === 2),
  }, {
    title: 'The old leader steps down',
    text: `After 800 ms without responses from a majority, n1 steps down (check quorum). Its
      clients now get an error and look for the new leader.`,
    until: (state) => nodeOf(state, 1).role !== 'Leader',
  }, {
    title: 'The majority continues',
    text: `n3 commits x=3. Meanwhile the minority times out, but fails its pre-votes and stays in
      term 1. It will therefore not disrupt n3 when it returns.`,
    act: () => ['propose:3:x=3'],
    until: (state) => committedOn(4, [3, 4, 5])(state) && nodeOf(state, 2).role === 'PreCandidate',
  }, {
    title: 'The network heals',
    text: `n1 and n2 see term 2 and follow n3, whose entries replace x=2. That write was never
      acknowledged, so no client lost anything. All five logs are equal again.`,
    act: () => ['heal'],
    until: committedOn(4, [1, 2]),
  }],
};

/** @type {Guide} */
const LOG_REPAIR = {
  id: 'log-repair',
  title: 'Log repair',
  start: 'start:2:3:1:1',
  steps: [{
    title: 'Equal logs',
    text: `n1 wins term 1 and commits an empty entry on all three nodes. Watch the logs below: an
      entry is identified by its index and its term.`,
    act: () => ['campaign:1'],
    until: committedOn(1, [1, 2, 3]),
  }, {
    title: 'Writes that reach no follower',
    text: `n1 is cut off, appends a, b and c, and crashes. Entries 2 to 4 exist only on its disk.`,
    act: () => ['partition:1', 'propose:1:a', 'propose:1:b', 'propose:1:c', 'stop:1'],
    until: (state) => state.messages.length === 0,
  }, {
    title: 'A new term',
    text: `n2 wins term 2 and commits an entry of its own at index 2, where n1 has a.`,
    until: committedOn(2, [2, 3]),
  }, {
    title: 'The logs diverge',
    text: `n2 commits x and y. Indexes 2 to 4 now hold entries of term 2 on the majority, and of
      term 1 on n1.`,
    act: () => ['propose:2:x', 'propose:2:y'],
    until: committedOn(4, [2, 3]),
  }, {
    title: 'Another leader',
    text: `Leadership moves to n3 in term 3. A new leader does not know the followers' logs. It
      assumes that they equal its own, and will offer n1 entry 5 next.`,
    act: () => ['transfer:2:3'],
    until: committedOn(5, [2, 3]),
  }, {
    title: 'The consistency check fails',
    text: `n1 restarts. Every append names the entry before it, here index 4 of term 2. n1 has term
      1 at that index, so it rejects the append and reports the term that it has.`,
    act: () => ['heal', 'restart:1'],
    until: (state) => state.messages.some((message) => message.refusal && message.permille > 200),
  }, {
    title: 'Back to the last common entry',
    text: `With that hint, n3 skips all of term 2 at once instead of probing entry by entry. It
      sends the four entries that follow index 1.`,
    until: (state) => state.messages.some((sent) => sent.entries === 4 && sent.permille > 200),
  }, {
    title: 'Repaired',
    text: `Index 1 matches, so n1 discards a, b and c and stores the leader's entries. Only
      uncommitted entries are ever discarded, and never by a leader.`,
    until: committedOn(5, [1]),
  }],
};

/** @type {Guide} */
const JOINT_CONSENSUS = {
  id: 'joint-consensus',
  title: 'Joint consensus',
  start: 'start:1:3:1:1',
  steps: [{
    title: 'Replace two nodes',
    text: `n1 leads n1, n2 and n3. We want n1, n4 and n5 instead. A direct switch would be unsafe:
      n2 and n3 could elect one leader while n4 and n5 elect another.`,
    act: () => ['campaign:1'],
    until: committedOn(1, [1, 2, 3]),
  }, {
    title: 'Enter the joint configuration',
    text: `n1 commits an entry that names both sets of voters. From then on, elections and commits
      need a majority of the old set and a majority of the new set.`,
    act: () => ['members:1:145::1'],
    until: committedOn(2, [1]),
  }, {
    title: 'The new nodes catch up',
    text: `n4 and n5 start with empty logs. n1 sends them all entries, including the one that makes
      them voters.`,
    until: committedOn(2, [2, 3, 4, 5]),
  }, {
    title: 'One majority is not enough',
    text: `n2 and n3 are cut off. n1, n4 and n5 store x=1: all of the new set, and three of five
      nodes. It is still not committed, because only one of the three old voters has it.`,
    act: () => ['partition:23', 'propose:1:x=1'],
    until: (state) => nodeOf(state, 1).progress.filter((peer) => peer.match === 3).length === 3,
  }, {
    title: 'Both majorities',
    text: 'The network heals. As soon as a second old voter has stored x=1, it is committed.',
    act: () => ['heal'],
    until: committedOn(3, [1, 2, 3, 4, 5]),
  }, {
    title: 'Leave the joint configuration',
    text: `A second entry, committed by both majorities, ends the transition. n2 and n3 are no
      longer members.`,
    act: () => ['leave:1'],
    until: committedOn(4, [1, 4, 5]),
  }, {
    title: 'The new group',
    text: `n2 and n3 are shut down, and x=2 is committed without them. At no time could two
      separate majorities have made a decision.`,
    act: () => ['stop:2', 'stop:3', 'propose:1:x=2'],
    until: committedOn(5, [1, 4, 5]),
  }],
};

const GUIDES = [SPLIT_VOTE, ISOLATED_LEADER, LOG_REPAIR, JOINT_CONSENSUS];

/**
 * Records the whole scenario as a run, and returns the time at which each step ends.
 * @param {Run} run @param {Guide} guide
 */
function recordGuide(run, guide) {
  run.begin(guide.start);
  return guide.steps.map((step) => {
    const began = run.state.now_ms + 1;
    run.seek(began);
    if (step.act) step.act(run.state).forEach((command) => run.act(command));
    while (!step.until(run.state)) {
      if (run.state.now_ms > began + MAX_GUIDE_STEP_MS) throw new Error(`stuck in: ${step.title}`);
      run.seek(run.state.now_ms + 5);
    }
    return run.state.now_ms;
  });
}
