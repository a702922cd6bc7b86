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
    release: '0.6.0',
    file: 'embedded/toolkit.test.ts',
    titles: ['a registered key ends with its session after any ordinary write, unlike the key of a plain session'],
    line: 239,
    error: "ttl: expected [ '2', '2' ] to deeply equal [ undefined, '2' ]",
    reason: 'Closing a registration deleted a key that a later write had given its own ttl, which 0.5.0 kept.',
  },
  {
    release: '0.6.0',
    file: 'embedded/toolkit.test.ts',
    titles: ['a mirror is a ReadonlyMap, and waits for a write inside or outside its prefix'],
    line: 255,
    error: 'promise resolved "undefined" instead of rejecting',
    reason: 'A mirror refused to wait for the result of an update that deletes its key, which is undefined.',
  },
]

/** The test asserts something that applications cannot rely on. */
export const INTERNAL: readonly Difference[] = [
  ...['0.6.0', '0.7.0'].map((release) => ({
    release,
    file: 'vkv/delete-range.test.ts',
    titles: ['each added custom type exists in all versions'],
    line: 103,
    error: '+   "vkv/11",',
    reason: 'The test lists every data format of the store, and a later release adds formats to that list.',
  })),
]
