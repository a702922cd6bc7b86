// The steps of one run with a large store.
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { millisOf } from '../base/calls.mjs'
import { GrpcClient } from '../base/grpc.mjs'
import { figureOf } from '../base/usage.ts'
import { jsonValues } from '../base/values.mjs'
import { run } from '../harness/kit.ts'
import { eventually } from '../harness/system.ts'

const CALLERS = 24
const TXN = { bytes: 32_000, puts: 100 }
const CALL_TIMEOUT_MS = 20_000
const PUT_PAUSE_MS = 20
const SECTOR_BYTES = 512
export const keyOf = (n) => `/registry/pods/ns-${n % 100}/pod-${n}`

/** Yields the name and the figure of each row. */
export async function* measure(system, { keys, bytes, dir }) {
  const clients = system.addresses.map(clientOf)
  const valueOf = jsonValues(bytes)
  const write = (count, stride) => {
    let next = 0
    const caller = async (_, id) => {
      while (next < count) {
        const length = Math.min(TXN.puts, Math.ceil(TXN.bytes / bytes), count - next)
        const puts = Array.from({ length }, () => ({ 2: { 1: keyOf((next++ * stride) % keys), 2: valueOf() } }))
        await eventually('a transaction', () => clients[id % clients.length]('Txn', { 2: puts }))
      }
    }
    return Promise.all(Array.from({ length: CALLERS }, caller))
  }
  const read = (call) => eventually('a read', async () => (await call('Range', { 1: keyOf(keys - 1) }, 1_000))?.[2])
  const perMember = (file, field) =>
    system.memberPids().reduce((sum, pid) => sum + figureOf(pid, file, field), 0) / clients.length

  yield ['load, s', await secondsOf(() => write(keys, 1))]
  const [written, half] = [perMember('io', 'write_bytes'), Math.ceil(keys / 2)]
  const received = await deviceBytes(dir)
  yield ['overwrite half, s', await secondsOf(() => write(half, 7_919))]
  yield ['bytes written for each byte overwritten', (perMember('io', 'write_bytes') - written) / (half * bytes)]
  // A process is charged for a whole unit of the page cache, which may be megabytes, when it changes one page of it.
  if (received !== undefined)
    yield ['the same at the device', ((await deviceBytes(dir)) - received) / clients.length / (half * bytes)]
  yield ['private memory of a member, MiB', perMember('status', 'RssAnon') / 1024]
  await system.killAll()
  yield ['disk of a member, MiB', (await mibOf(system.dir)) / clients.length]
  const reads = clients.map(read)
  const [restart] = await Promise.all([secondsOf(() => Promise.any(reads)), system.startAll(), ...reads])
  yield ['kill all, until the first read, s', restart]

  const leader = await system.leader()
  const file = join(dir, 'backup')
  yield* besidePuts('a backup', clients[leader], () => system.backup(file))
  yield ['size of the backup, MiB', statSync(file).size / 2 ** 20]
  rmSync(file)
  // This comes last, because a member of Coppice still copies the older key history when it is back.
  const wiped = (leader + 1) % clients.length
  yield* besidePuts('a wiped member is back', clients[leader], () =>
    system.wipe(wiped).then(() => read(clients[wiped])),
  )
  await system.historyCopied()
  yield ["its disk ÷ the leader's", (await mibOf(system.dirOf(wiped))) / (await mibOf(system.dirOf(leader)))]
}

async function mibOf(dir) {
  return parseInt(await run('du', ['-sm', dir]))
}

async function* besidePuts(name, call, work) {
  const puts = []
  const ended = new AbortController()
  const putSteadily = async () => {
    for (; !ended.signal.aborted; await sleep(PUT_PAUSE_MS))
      puts.push(1_000 * (await secondsOf(() => eventually('a put', () => call('Put', { 1: 'steady', 2: 'v' })))))
  }
  const [seconds] = await Promise.all([secondsOf(work).finally(() => ended.abort()), putSteadily()])
  yield [`${name}, s`, seconds]
  yield [`${name}: mean put, ms`, puts.reduce((sum, ms) => sum + ms) / puts.length]
  yield [`${name}: longest put, ms`, Math.max(...puts)]
}

/** Returns the bytes that the block device of `dir` has written, or undefined if there is no such device. */
async function deviceBytes(dir) {
  const device = await run('findmnt', ['--noheadings', '--output', 'MAJ:MIN', '--target', dir])
  const path = `/sys/dev/block/${device.trim()}/stat`
  return existsSync(path) ? SECTOR_BYTES * readFileSync(path, 'utf8').trim().split(/\s+/)[6] : undefined
}

export async function secondsOf(work) {
  return (await millisOf(work)) / 1_000
}

/** Returns a function that calls a method of etcd's KV service. */
function clientOf(address) {
  const client = new GrpcClient(address)
  return (method, request, timeoutMs = CALL_TIMEOUT_MS) => client.call(`KV/${method}`, request, timeoutMs)
}
