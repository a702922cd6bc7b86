// The etcd endpoint of a standby (PROTOCOL F6), as it passes through its conditions. The nightly tier compares each
// condition with etcd.
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../../kit/index.mjs'
import { runEtcd3Calls } from '../../oracles/etcd/at-standby.mjs'
import { b64, jsonClient } from '../../oracles/etcd/clients.mjs'
import { canStartSite, startStandbySite } from '../support/endpoint-site.ts'

const PROBES = ['/health', '/readyz?exclude=non_learner', '/readyz/current_copy', '/readyz']
const key = b64('leader')

test.skipIf(!canStartSite)(
  'a standby answers from its copy, forwards while its disk is full, and serves the old copy only while it is cut off',
  { timeout: 240_000 },
  async () => {
    const site = await startStandbySite(20)
    const [near, far] = [jsonClient(site.member), jsonClient(site.standby)]
    onTestFinished(() => [near, far].forEach((client) => client.close()))
    const get = async () => atob((await far.call('range', { key, serializable: true })).kvs[0].value)
    const passing = async (address = site.standby) => {
      const answers = await Promise.all(PROBES.map((path) => fetch(`http://${address}${path}`)))
      return PROBES.filter((_, i) => answers[i]!.ok)
    }
    const readsAtMember = async () =>
      ((await (await fetch(`http://${site.member}/stats`)).json()) as { replica: { calls: { read: { ok: number } } } })
        .replica.calls.read.ok
    const watch = far.watch({ create_request: { key } })
    onTestFinished(() => void watch.close())
    const events = () => watch.responses.flatMap((each) => each.events ?? []).map(({ kv }) => atob(kv.value))
    const putAndSee = async (value: string) => {
      await site.put('leader', value)
      await until(`the event ${value}`, () => events().includes(value), 60_000)
    }

    await until('the watch', () => watch.responses.length > 0)
    expect(await runEtcd3Calls(site, 2)).toEqual([])
    await putAndSee('current')
    const before = await readsAtMember()
    for (let i = 0; i < 50; i++) expect(await get()).toBe('current')
    expect(await readsAtMember()).toBeLessThan(before + 25)
    await expect.poll(() => passing()).toEqual(PROBES.slice(0, 3))
    expect(await passing(site.member)).toEqual(PROBES)
    expect((await far.call('status', {})).errors).toBeUndefined()

    await site.fillDisk()
    await site.put('leader', 'unseen')
    expect(await get()).toBe('unseen')
    await putAndSee('full')
    expect(await runEtcd3Calls(site, 1)).toEqual([])
    await expect.poll(() => passing()).toEqual(PROBES.slice(0, 2))
    const [ofMember, ofStandby] = [await near.call('status', {}), await far.call('status', {})]
    expect(ofStandby.errors).toEqual([expect.stringMatching(/^the standby is \d+ s behind, and cannot follow the log/)])
    expect(Number(ofStandby.raftAppliedIndex)).toBeLessThan(Number(ofMember.raftAppliedIndex))

    await site.cutOff()
    expect(await get()).toBe('current')
    expect(await passing()).toEqual([])

    await site.put('leader', 'cut off')
    await site.repair()
    await putAndSee('repaired')
    expect(events()).toEqual(['current', 'unseen', 'full', 'cut off', 'repaired'])
    await expect.poll(() => passing()).toEqual(PROBES.slice(0, 3))
  },
)
