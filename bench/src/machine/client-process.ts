// The client process. For the requested time it sends puts to the KV store, or equivalent commands to the state
// machine.
import { connect } from '@coppice/vkv'
import { reportOwnUsage, type Question } from './self.ts'
import { shelf } from './shelf.ts'
import { GROUP, type Done, type Kind, type Work } from './work.ts'

const VALUE = 'v'.repeat(100)
const KEYS = Array.from({ length: 10_000 }, (_, i) => `user${String(i).padStart(8, '0')}`)

const url = `coppice://${process.argv[2]}`
const [store, machine] = await Promise.all([connect(url), connect(url, { group: GROUP })])
const calls = machine.machine(shelf)
const ONE: Readonly<Record<Kind, (key: string) => Promise<unknown>>> = {
  put: (key) => store.kv.put(key, VALUE),
  command: (key) => calls.put({ key, value: VALUE }),
}

async function work({ kind, callers, ms }: Work): Promise<Done> {
  const one = ONE[kind]
  const begun = performance.now()
  let operations = 0
  const caller = async (_: unknown, first: number): Promise<void> => {
    for (let i = first; performance.now() - begun < ms; i += callers) {
      await one(KEYS[i % KEYS.length]!)
      operations++
    }
  }
  await Promise.all(Array.from({ length: callers }, caller))
  return { operations, perSecond: (operations * 1_000) / (performance.now() - begun) }
}

process.on('message', async (asked: Question | Work) =>
  process.send!(typeof asked === 'string' ? await reportOwnUsage(asked) : await work(asked)),
)
process.once('disconnect', () => process.exit())
process.send!('ready')
