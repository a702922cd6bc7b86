// The released tests that fail against today's packages without showing a fault. Every other failure must be fixed in
// the product. An entry matches one failure of each test that it names, and an entry that matches nothing is an error.

export interface Difference {
  readonly release: string
  readonly file: string
  readonly titles: readonly string[]
  /** The line of the archived file at which these tests fail. */
  readonly line: number
  /** A part of the error's message. */
  readonly error: string
  readonly reason: string
}

/** The release gave a wrong result, and its test expects that result. */
export const CORRECTED: readonly Difference[] = [
  {
    release: '0.4.0',
    file: 'vkv/txn.test.ts',
    titles: ['typed_valueThatCouldNotBeReadAgain_isNotWritten'],
    line: 390,
    error: "expected undefined to match object { path: [ 'at' ] }",
    reason: 'A view with z.date() refused every valid Date. It now stores the Date and reads it back.',
  },
  {
    release: '0.4.0',
    file: 'clerk/watches.test.ts',
    titles: ['ends > compacted_withTheFloor'],
    line: 213,
    error: 'expected undefined to be an instance of CompactedError',
    reason:
      'A watch reported COMPACTED on the word of one member, although another could still have the changes. ' +
      'It now asks the other members first.',
  },
  {
    release: '0.4.0',
    file: 'machine/rebuild.test.ts',
    titles: ['aprimary_thatDiverges_isRebuiltFromTheOthers', 'abackup_thatDiverges_isRebuiltFromTheOthers'],
    line: 29,
    error: "expected undefined to match object { command: 'roll', rebuild: true }",
    reason:
      'A nondeterministic command made replicas diverge, and the tests wait for that. ' +
      'Only the primary runs a command now, so the replicas stay equal.',
  },
  {
    release: '0.4.0',
    file: 'machine/run-twice.test.ts',
    titles: ['an embedded cluster refuses a nondeterministic command, and names the first difference'],
    line: 61,
    error: "Cannot read properties of undefined (reading 'code')",
    reason:
      'Development mode refused a nondeterministic command, because it made replicas diverge. Such a command now ' +
      'replicates correctly, and programs for 0.5.0 may rely on that. `simulate` still reports NOT_REPEATABLE.',
  },
  {
    release: '0.5.0',
    file: 'vkv/txn.test.ts',
    titles: ['a typed value that could not be read back is not written'],
    line: 390,
    error: "expected undefined to match object { path: [ 'at' ] }",
    reason: 'A typed view refused a Date in a field of unknown type, which broke programs for 0.4.0.',
  },
  {
    release: '0.5.0',
    file: 'vkv/typed.test.ts',
    titles: ['a value of any schema reads back as it was written, or is not written'],
    line: 104,
    error: 'expected { a: null, b: +0 } to strictly equal { a: null, b: 1 }',
    reason: 'A typed view refused a number that its schema rounds, which broke programs for 0.4.0.',
  },
]

/** The test asserts something that applications cannot rely on. */
export const INTERNAL: readonly Difference[] = [
  {
    release: '0.4.0',
    file: 'machine/clock.test.ts',
    titles: ['globals', 'mail', 'plan', 'now'].map(
      (name) => `in log format 5, ${name} has its old result and then asks for format 6`,
    ),
    line: 107,
    error: 'expected 6 to be 5',
    reason:
      'The interface `supervision.neededLogFormat` is documented, but not when `defineMachine` raises its value. ' +
      "0.5.0's tests check the results of these commands in format 5.",
  },
  ...Object.entries({
    '0.4.0': 'versions_withOwnTypes_eachAdditionInAllVersions',
    '0.5.0': 'each added custom type exists in all versions',
  }).map(([release, title]) => ({
    release,
    file: 'vkv/delete-range.test.ts',
    titles: [title],
    line: 103,
    error: '+   "vkv/9",',
    reason: 'The test lists every data format of the store, and a later release adds formats to that list.',
  })),
  ...[
    { release: '0.4.0', titles: ['idle_watch_sendsNothingAndHasNoTimer'], line: 266 },
    { release: '0.5.0', titles: ['an idle watch sends nothing and has no timer'], line: 281 },
  ].map((test) => ({
    ...test,
    file: 'clerk/watches.test.ts',
    error: 'expected 1 to be +0',
    reason:
      "The test counts a clerk's timers two seconds after its last call. One timer is then still due, which closes " +
      'all connections but one. The current test shows that none remains afterwards.',
  })),
]
