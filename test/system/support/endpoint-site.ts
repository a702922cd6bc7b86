// A member and a standby in network namespaces, and the conditions in which etcd's clients may find the standby.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { COMMAND, runNode } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { Network } from '../../kit/network.mjs'
import { isInstalled } from '../../kit/servers.mjs'
import { b64, jsonClient } from '../../oracles/etcd/clients.mjs'
import { forward } from './forwarder.ts'
import { canMount, mountDisk } from './full-disk.ts'

const [MEMBER, STANDBY, CLIENTS] = [1, 2, 3]
const PORT = 7_111
/** No packet arrives within a test, and no sender gets an error. */
const CUT_OFF_MS = 1_200_000

const RELAY = `
  import { connect, createServer } from 'node:net'
  const [path, host] = process.argv.slice(1)
  createServer((from) => {
    const to = connect({ host, port: ${PORT}, noDelay: true })
    for (const [a, b] of [[from, to], [to, from]]) a.on('error', () => b.destroy()).pipe(b)
  }).listen(path, () => console.log())
  process.stdin.on('end', () => process.exit()).resume()`

export const canStartSite = canMount && isInstalled('cc') && isInstalled('ip')

export type StandbySite = Awaited<ReturnType<typeof startStandbySite>>

/** `member` and `standby` are loopback addresses that lead to the two replicas, whatever the link between them does. */
export async function startStandbySite(roundTripMs: number) {
  const network = Network.create(CLIENTS)!
  const cluster = new Cluster()
  const { dir } = cluster
  const disk = mountDisk(400)
  onTestFinished(() => cluster.stop().then(() => network.remove()))
  const config = `${network.addressOf(MEMBER)}:7101`
  const addressOf = (machine: number): string => `${network.addressOf(machine)}:${PORT}`
  const start = (machine: number, id: string, parent: string, flags: string[]) => {
    const options = { prefix: network.on(machine), dataDir: join(parent, id) }
    return cluster.addServer(id, id === 'c1' ? config : addressOf(machine), flags, options).start()
  }
  const relay = async (machine: number): Promise<string> => {
    const path = join(dir, `${machine}.socket`)
    const [program, ...prefix] = network.on(CLIENTS)
    const node = [process.execPath, '--input-type=module', '--eval', RELAY]
    const child = spawn(program!, [...prefix, ...node, path, network.addressOf(machine)])
    onTestFinished(() => void child.kill())
    await once(child.stdout, 'data')
    return (await forward([PORT], { dial: () => connect(path) })).address
  }
  const setRoundTrip = (ms: number): Promise<void> => network.setRoundTrip(MEMBER, STANDBY, ms)
  const [member, standby] = await Promise.all([
    relay(MEMBER),
    relay(STANDBY),
    start(MEMBER, 'c1', dir, ['--peers', `c1=${config}`, '--wanted', '1']),
    start(MEMBER, 'r1', dir, ['--config', config]),
    start(STANDBY, 'r2', disk.parent, ['--config', config, '--standby']),
  ])
  const [near, far] = [jsonClient(member), jsonClient(standby)]
  onTestFinished(() => [near, far].forEach((client) => client.close()))
  await until('the standby', async () => (await far.call('status', {})).isLearner)
  await setRoundTrip(roundTripMs)

  const stats = async () =>
    (await (await fetch(`http://${standby}/stats`)).json()) as { replica: { standbyLagMs: number } }
  const untilLag = (what: string, isReached: (ms: number) => boolean) =>
    until(what, async () => isReached((await stats()).replica.standbyLagMs), 60_000)
  return {
    member,
    standby,
    /** The prefix that runs a command on the clients' machine, and the standby's address as seen from there. */
    clients: { on: network.on(CLIENTS), standby: addressOf(STANDBY) },
    /** Decides whether the clients' machine can connect to the member. */
    setMemberReachable(isReachable: boolean): void {
      const [program, ...prefix] = network.on(CLIENTS)
      const route = ['ip', 'route', isReachable ? 'del' : 'add', 'unreachable', network.addressOf(MEMBER)]
      execFileSync(program!, [...prefix, ...route])
    },
    /** Runs the coppice command on the member's machine. */
    coppice: (...words: string[]) => runNode([COMMAND, ...words, '--config', config], {}, network.on(MEMBER)),
    put: (key: string, value: string) => near.call('put', { key: b64(key), value: b64(value) }),
    /** Resolves when the standby has been stuck for some seconds. */
    async fillDisk() {
      await disk.fill(0)
      await untilLag('a stuck standby', (ms) => ms > 5_000)
    },
    cutOff: () => setRoundTrip(CUT_OFF_MS),
    async repair() {
      disk.free()
      await setRoundTrip(roundTripMs)
      await untilLag('a current standby', (ms) => ms < 1_000)
    },
  }
}
