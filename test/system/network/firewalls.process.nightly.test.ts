// Three hosts in network namespaces, whose firewalls change while the cluster runs.
import { execFileSync, spawnSync } from 'node:child_process'
import type { Finding } from '@coppice/monitoring/diagnostics'
import { afterAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { Network } from '../support/network.ts'

const network = spawnSync('nft', ['--version']).status === 0 ? Network.create(3) : undefined
const inNetwork = test.skipIf(network === undefined)
const hosts = network === undefined ? [] : [1, 2, 3].map((n) => new Host({ prefix: network.on(n) }))
const [first, second, third] = hosts as [Host, Host, Host]
afterAll(async () => {
  await Promise.all(hosts.map((host) => host.remove()))
  network?.remove()
})

/** Replaces the firewall of host `n` with one that drops the incoming packets that match. */
function drop(n: number, match?: string): void {
  const rule = match === undefined ? '' : `iifname "eth0" ${match} drop;`
  const rules = `flush ruleset; table inet wall { chain inward { type filter hook input priority 0; ${rule} }; }`
  const [file, ...args] = [...network!.on(n), 'nft', rules]
  execFileSync(file, args)
}

const report = async (host: Host, command: string) => JSON.parse((await host.coppice([command, '-o', 'json'])).out)
const untilTolerates = (count: number, limit: string) =>
  until(`a failure tolerance of ${count}`, async () => {
    const { failureTolerance, members } = await report(second, 'status')
    return members.length === 3 && failureTolerance?.hosts === count && failureTolerance.limit === limit
  })

inNetwork('three hosts tolerate the failure of one', async () => {
  const line = await first.start(['init', '--listen', network!.addressOf(1)])
  for (const host of [second, third]) await host.start(['join'], { stdin: `${line}\n` })
  await untilTolerates(1, 'members')
})

inNetwork('a primary whose firewall refuses new connections hands over, and doctor names it', async () => {
  expect((await report(second, 'status')).primary).toBe('r1')
  drop(1, 'tcp dport { 7101, 7111 } tcp flags syn / syn,ack')
  await until('another primary', async () => ['r2', 'r3'].includes((await report(first, 'status')).primary))
  expect(await third.coppice(['kv', 'put', 'a', 'b', '--timeout', '30s'])).toMatchObject({ code: 0 })
  await untilTolerates(0, 'reachability')
  expect((await report(first, 'doctor')).findings).toContainEqual(
    expect.objectContaining({ name: 'undialable', cause: expect.stringContaining('r1 at 10.77.0.1:7111') }),
  )
  expect(await first.coppice(['handover', 'r1'])).toMatchObject({ code: 4 })
  drop(1)
  await untilTolerates(1, 'members')
})

inNetwork('two hosts that reach only the first tolerate no failure', async () => {
  drop(2, 'ip saddr 10.77.0.3 tcp flags syn / syn,ack')
  drop(3, 'ip saddr 10.77.0.2 tcp flags syn / syn,ack')
  await until('the finding separated-hosts', async () => {
    const { failureTolerance, findings } = await report(first, 'doctor')
    return failureTolerance?.hosts === 0 && findings.some(({ name }: Finding) => name === 'separated-hosts')
  })
  for (const n of [2, 3]) drop(n)
  await untilTolerates(1, 'members')
})

inNetwork('doctor on a host that is cut off offers no recovery while the others accept writes', async () => {
  drop(1, '')
  await until('a write', async () => (await second.coppice(['kv', 'put', 'a', 'c'])).code === 0)
  const findings = await until('the finding no-answer', async () => {
    const found: Finding[] = (await report(first, 'doctor')).findings
    expect(JSON.stringify(found)).not.toContain('recover')
    return found[0]?.name === 'no-answer' && found
  })
  expect(JSON.stringify(findings)).toContain('gets no answer from c2 and c3')
  drop(1)
  await untilTolerates(1, 'members')
})

inNetwork('after a host has taken the address of a dead one, doctor names only the dead one', async () => {
  await Promise.all([first.kill(), third.stop()])
  const ip = (n: number, verb: string) => [...network!.on(n), 'ip', 'address', verb, '10.77.0.1/24', 'dev', 'eth0']
  // Host 2 would otherwise send to the dead host's interface until its ARP entry expires.
  const forget = [...network!.on(2), 'ip', 'neighbor', 'flush', 'all']
  for (const [file, ...args] of [ip(1, 'del'), ip(3, 'add'), forget]) execFileSync(file!, args)
  await third.start(['run', '--listen', network!.addressOf(1)])
  await until('a write', async () => (await second.coppice(['kv', 'put', 'a', 'd'])).code === 0)
  await until('a finding about c1 alone', async () => {
    const found: Finding[] = (await report(second, 'doctor')).findings
    expect(JSON.stringify(found)).not.toContain('recover')
    return found[0]!.cause === 'c1 does not answer: c3 answers at 10.77.0.1:7101'
  })
})

inNetwork('the survivor of two hosts that are switched off is led to the runbook, and serves again', async () => {
  for (const n of [1, 3]) drop(n, '')
  await third.kill()
  await until('the advice for lost hosts', async () => {
    const [{ name, next }] = (await report(second, 'doctor')).findings as [Finding]
    return name === 'no-answer' && next.includes('"A lost majority"')
  })
  await second.stop()
  await second.start(['recover', '--yes'])
  expect(await second.coppice(['kv', 'get', 'a'])).toMatchObject({ code: 0, out: 'd' })
})
