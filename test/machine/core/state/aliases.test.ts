// One object in two places of the state. The oracle checks that `aliases: 'reject'` finds exactly these commands.
import { command, defineMachine, query } from '@coppice/machine'
import { expect, test } from 'vitest'
import { hosted } from '../../support/hosted.ts'

const shop = (options: { aliases?: 'reject' | 'copy' } = {}) =>
  defineMachine({
    name: 'shop',
    version: 1,
    ...options,
    initial: () => ({ byId: new Map([[1, { isPaid: false }]]), queue: [] as { isPaid: boolean }[] }),
    commands: {
      place: command((s) => {
        const order = { isPaid: false }
        s.byId.set(2, order)
        s.queue.push(order)
      }),
      enqueue: command((s) => void s.queue.push(s.byId.get(1)!)),
      moveAll: command((s) => {
        s.queue.push(...s.byId.values())
        s.byId.clear()
      }),
      pay: command((s) => void (s.byId.get(2)!.isPaid = true)),
    },
    queries: { queue: query((s) => s.queue) },
  })

const ALIAS = 'the object is also stored elsewhere'

test.each([{}, { aliases: 'reject' }] as const)(
  'with %o, an alias fails with its path and a move succeeds',
  (options) => {
    const replica = hosted(shop(options))
    for (const name of ['place', 'enqueue'])
      expect(replica.do(name, undefined)).toMatchObject({
        code: 'NOT_DATA',
        message: expect.stringContaining(`${name}: state.queue[0]: ${ALIAS}`),
      })
    expect(replica.do('moveAll', undefined).kind).toBe('done')
    expect(replica.ask('queue', undefined).value).toEqual([{ isPaid: false }])
  },
)

test.each([
  ["with aliases: 'copy'", { aliases: 'copy' }, 8],
  ['in an entry of log format 6', {}, 6],
] as const)('%s, an alias becomes a copy', (_, options, logFormat) => {
  const replica = hosted(shop(options), { logFormat })
  for (const name of ['place', 'place', 'pay']) expect(replica.do(name, undefined).kind).toBe('done')
  expect(replica.ask('queue', undefined).value).toEqual([{ isPaid: false }, { isPaid: false }])
})

const board = (options: { aliases?: 'reject' | 'copy' } = {}) =>
  defineMachine({
    name: 'board',
    version: 1,
    ...options,
    initial: () => ({ rows: Array<number[]>(2).fill([]) }),
    commands: { mark: command((s) => s.rows[0]!.push(1)) },
  })

test.each([{}, { aliases: 'reject' }] as const)(
  'with %o, a new group refuses an alias in its initial state',
  (options) => {
    expect(() => hosted(board(options))).toThrow(`state.rows[1]: ${ALIAS}`)
  },
)

test('a stored group whose initial state has an alias opens and runs commands', () => {
  const replica = hosted(board(), { from: hosted(board({ aliases: 'copy' })).capture(), index: 1 })
  expect(replica.do('mark', undefined).kind).toBe('done')
  expect(replica.state).toEqual({ rows: [[1], []] })
})

test('an upgrade step that stores an alias fails and changes nothing', () => {
  const first = shop()
  const upgrade = { 2: (s: { byId: Map<number, object>; queue: object[] }) => void s.queue.push(s.byId.get(1)!) }
  const replica = hosted(
    defineMachine({ ...(first.versions[0] as never as object), version: 2, upgrade } as never, first),
  )
  replica.use('shop/2')
  expect(replica.problem).toContain('the upgrade to shop/2 has failed')
  expect(replica.ask('queue', undefined).value).toEqual([])
})

test('one date in two fields becomes two dates', () => {
  const stamps = defineMachine({
    name: 'stamps',
    version: 1,
    initial: () => ({ created: new Date(0), updated: new Date(0), seen: new Date(0) }),
    commands: {
      create: command((s) => void (s.created = s.updated = new Date(1))),
      see: command((s) => void (s.seen = s.created)),
      touch: command((s) => void s.updated.setTime(2)),
    },
    queries: { times: query((s) => Object.values(s).map(Number)) },
  })
  const replica = hosted(stamps)
  for (const name of ['create', 'see', 'touch']) expect(replica.do(name, undefined).kind).toBe('done')
  expect(replica.ask('times', undefined).value).toEqual([1, 2, 1])
})
