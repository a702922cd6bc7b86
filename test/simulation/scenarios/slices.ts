// Directed scenarios for long work (PROTOCOL 5 R10): one entry removes so many keys that it takes seconds.
import { EMPTY_BYTES } from '@coppice/protocol'
import * as etcd from '@coppice/vkv/etcd'
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, type Scripted, scripted } from '../kit/script.ts'

const KEYS = 400
const LEASE = 7n
/** With this speed, removing the keys takes two seconds or more, and a slice about 12 ms. */
const WORK_PER_MS = 2
const PLAN = { sliceWork: 24, healMs: 20_000, snapshotEveryBytes: 9_000 } as const

const bytesOf = (text: string): Uint8Array => Uint8Array.from(text, (char) => char.charCodeAt(0))
const ALL = etcd.plainRange(bytesOf('many/'), bytesOf('many0'))
const txnOf = (...success: etcd.RequestOp[]): etcd.TxnRequest => ({ compare: [], success, failure: [] })

async function submit({ clerk }: Scripted, request: etcd.EtcdRequest): Promise<etcd.EtcdReply> {
  const reply = etcd.decodeEtcdReply(await clerk.submit(etcd.encodeEtcdRequest(request), { timeoutMs: 20_000 }))
  check(reply.status === etcd.EtcdStatus.OK, 'etcd', () => `an operation has the status ${reply.status}`)
  return reply
}

async function fill(s: Script, writer: Scripted, ttlSeconds: number): Promise<void> {
  for (const replica of s.c.replicas) replica.cpu.heal()
  await submit(writer, { kind: etcd.OP_ETCD_GRANT, id: LEASE, ttlSeconds })
  const put = { value: EMPTY_BYTES, lease: LEASE, prevKv: false, ignoreValue: false, ignoreLease: false }
  const puts = Array.from({ length: KEYS }, (_, i) => ({ requestPut: { ...put, key: bytesOf(`many/${i}`) } }))
  await submit(writer, { kind: etcd.OP_ETCD_TXN, floor: 0, txn: txnOf(...puts) })
  await s.sleep(1_000)
  for (const replica of s.c.replicas) replica.cpu.workPerMs = WORK_PER_MS
}

/** Counts the keys until none is left. Every count must show all keys or none. */
async function untilRemoved(s: Script, { clerk }: Scripted): Promise<void> {
  const txn = txnOf({ requestRange: { ...ALL, countOnly: true } })
  const query = etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_TXN, txn })
  for (let count = KEYS; count > 0; await s.sleep(50)) {
    const { body } = etcd.decodeEtcdReply(await clerk.read(query, { timeoutMs: 20_000 }))
    count = (etcd.readTxnResult(body).results[0] as etcd.StepResult).count
    check(count === 0 || count === KEYS, 'R10', () => `a read sees ${count} of ${KEYS} keys`)
  }
}

async function deleteAll(writer: Scripted): Promise<void> {
  const txn = txnOf({ requestDeleteRange: { ...ALL, prevKv: false } })
  const { body } = await submit(writer, { kind: etcd.OP_ETCD_TXN, floor: 0, txn })
  const { count } = etcd.readTxnResult(body).results[0] as etcd.StepResult
  check(count === KEYS, 'R10', () => `the delete reports ${count} of ${KEYS} keys`)
}

export const SLICE_SCENARIOS: readonly Scenario[] = [
  scripted(
    'long-deletes-cause-no-failover',
    async (s) => {
      const [writer, reader, other] = [s.client('writer'), s.client('reader'), s.client('other')]
      await fill(s, writer, 1_000)
      const epoch = s.c.oracle.registers.epoch
      const checkEpoch = (): void =>
        check(s.c.oracle.registers.epoch === epoch && s.running(epoch), 'R10', () => 'long work has ended an epoch')
      const meanwhile = s.sleep(1_500).then(checkEpoch)
      await Promise.all([deleteAll(writer), untilRemoved(s, reader), other.puts('k0', 20), meanwhile])
      await submit(writer, { kind: etcd.OP_ETCD_REVOKE, id: LEASE })
      await fill(s, writer, 3)
      await untilRemoved(s, reader)
      checkEpoch()
      for (const replica of s.c.replicas) replica.cpu.heal()
    },
    PLAN,
  ),
  scripted(
    'primary-dies-during-a-long-delete',
    async (s) => {
      const [writer, reader] = [s.client('writer'), s.client('reader')]
      await fill(s, writer, 1_000)
      const epoch = s.c.oracle.registers.epoch
      // The delete takes much longer than a failover.
      for (const replica of s.c.replicas) replica.cpu.workPerMs = WORK_PER_MS / 4
      const removed = Promise.all([deleteAll(writer), untilRemoved(s, reader)])
      await s.sleep(200)
      s.crash(s.members[0]!)
      await s.until(() => s.members.some(({ view }) => view?.sealed === true))
      check(await s.until(() => s.running(epoch + 1), 1_000), 'R10', () => 'the failover waits for the long work')
      for (const replica of s.c.replicas) replica.cpu.heal()
      await removed
    },
    { ...PLAN, sliceWork: PLAN.sliceWork / 4 },
  ),
]
