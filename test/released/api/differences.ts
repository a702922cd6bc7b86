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
export const CORRECTED: readonly Difference[] = []

/** The test asserts something that applications cannot rely on. */
export const INTERNAL: readonly Difference[] = [
  {
    release: '0.7.0',
    file: 'vkv/delete-range.test.ts',
    titles: ['each added custom type exists in all versions'],
    line: 103,
    error: '+   "vkv/11",',
    reason: 'The test lists every data format of the store, and a later release adds formats to that list.',
  },
]
