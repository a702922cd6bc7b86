#!/usr/bin/env node
// Runs Kubernetes on Coppice, and repeats the checks of kubernetes-checks.mjs while the primary is killed.
//
//   node test/oracles/etcd/kubernetes.mjs [--minutes 10] [--kill-every 10] [--tls] [--event-quota 1MiB]
//
// --kill-every is in seconds, and 0 kills nothing. On a slow host, a kill waits until the replica that was killed before
// is a member again. --event-quota sets a quota for events, and floods it meanwhile. The control plane comes from conda-forge, by micromamba.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { installKubernetes, startControlPlane } from './control-plane.mjs'
import { countUnderWatch, floodEvents, KUBERNETES_CHECKS } from './kubernetes-checks.mjs'
import { until } from '../../kit/index.mjs'
import { PATIENCE_MS, startCoppice } from '../../kit/servers.mjs'

const options = {
  minutes: { type: 'string', default: '10' },
  'kill-every': { type: 'string', default: '10' },
  'value-cache': { type: 'string' },
  'event-quota': { type: 'string' },
  tls: { type: 'boolean', default: false },
}
const { values } = parseArgs({ options })
const [minutes, killEvery] = [values.minutes, values['kill-every']].map(Number)
assert.ok(minutes >= 0 && killEvery >= 0, '--minutes and --kill-every take numbers')

const bin = await installKubernetes()
if (bin === undefined) console.log('skipped: Kubernetes is not installed, and there is no micromamba to install it')
else {
  const cluster = await startCoppice({ tls: values.tls, settings: { COPPICE_VALUE_CACHE: values['value-cache'] } })
  try {
    const plane = await startControlPlane(bin, cluster)
    try {
      await check(cluster, plane)
    } catch (error) {
      console.error(plane.logs())
      throw error
    } finally {
      await plane.close()
    }
  } finally {
    await cluster.close()
  }
}

async function check(cluster, { api, isRunning }) {
  const end = performance.now() + minutes * 60_000
  let isChecking = true
  let isFlooded = values['event-quota'] === undefined
  let kills = 0
  const eventQuota = async () => JSON.parse(await cluster.command('quota', 'ls', '-o', 'json')).quotas[0]
  const repeatChecks = async () => {
    await until('the first refused event', () => isFlooded, PATIENCE_MS)
    // Events expire, so the quota is full only at times.
    const isFull = async () => eventQuota().then(({ used, limit }) => used >= limit)
    if (values['event-quota'] !== undefined) await until('full quota', isFull, PATIENCE_MS)
    for (let round = 1; round === 1 || performance.now() < end; round++) {
      const all = Object.entries(KUBERNETES_CHECKS).map(async ([name, run], i) => {
        await run(api, `round${round}-check${i}`)
        console.log(`round ${round}: ${name}`)
      })
      await Promise.all(all)
    }
  }
  const kill = async () => {
    for (let next = performance.now(); killEvery > 0; kills++) {
      next = Math.max(next + killEvery * 1_000, performance.now())
      await sleep(next - performance.now())
      if (!isChecking) return
      assert.ok(isRunning(), 'a process of the control plane has exited')
      await cluster.killPrimary()
    }
  }
  const flood = async () => {
    if (values['event-quota'] === undefined) return
    await cluster.command('quota', 'set', '/registry/events/', values['event-quota'])
    const { stored, refused } = await floodEvents(
      api,
      () => isChecking,
      () => (isFlooded = true),
    )
    const { used, limit } = await eventQuota()
    assert.ok(used < 2 * limit, `events use ${used} of ${limit} bytes`)
    console.log(`${stored} events were stored and ${refused} refused; they use ${used} of ${limit} bytes`)
  }
  const counting = countUnderWatch(api, () => isChecking)
  const [{ writes, longestWriteMs }] = await Promise.all([
    counting,
    repeatChecks().finally(() => (isChecking = false)),
    kill(),
    flood(),
  ])
  assert.ok(isRunning(), 'a process of the control plane has exited')
  console.log(
    `passed, through ${kills} kills of the primary: ${writes} writes were each watched once and listed at once`,
  )
  console.log(`the longest write took ${longestWriteMs} ms`)
}
