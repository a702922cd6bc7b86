// The released tests that fail against today's packages without showing a fault. Every other failure is a fault of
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

export const DEFAULTS = { release: '0.8.0', file: 'embedded/generated-defaults.test.ts' }
export const CONDITIONS = ['condPut', 'keyed condPut', 'transaction', 'keyed transaction']

/** The test expects a wrong result of its release, as the changelog states. */
export const CORRECTED: readonly Difference[] = []

/** The test asserts something that applications cannot rely on. */
export const INTERNAL: readonly Difference[] = [
  ...Object.entries({ '0.8.0': 199, '0.9.0': 219 }).map(([release, line]) => ({
    ...DEFAULTS,
    release,
    titles: ['an older group refuses only the first of a burst of keyed puts, and all keep their places'],
    line,
    error: 'expected +0 to be 1',
    reason: "The test mocks a private module of its release, which today's servers do not load.",
  })),
  {
    ...DEFAULTS,
    titles: CONDITIONS.map((name) => `in an older group, the client evaluates a ${name} that omits a default`),
    line: 208,
    error: 'expected 0 to be greater than 0',
    reason:
      "The test counts the refusals of a mocked private module of its release, which today's servers do not load.",
  },
  {
    ...DEFAULTS,
    titles: ['in an older group, a large burst of conditions shares its round trips'],
    line: 260,
    error: 'expected 0 to be greater than 200',
    reason: 'The test counts the second write request of each condition, but a condition reads first and writes once.',
  },
  ...['0.8.0', '0.9.0'].map((release) => ({
    release,
    file: 'vkv/delete-range.test.ts',
    titles: ['each added custom type exists in all versions'],
    line: 103,
    error: '+   "vkv/12",',
    reason: 'The test lists every data format of the store, and a later release adds formats to that list.',
  })),
]
