// Rollouts of the Helm chart under the real controllers. kubelet-main.mjs runs the rollout's pod, and imitates the servers.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, test } from 'vitest'
import { until } from '../../kit/index.mjs'
import { unpackReleased } from '../../released/archive.mjs'
import { commandsOf } from '../support/tarball.ts'
import {
  CHART,
  dir,
  network,
  removeControlPlane,
  run,
  SLOW_MS,
  startControllers,
  startControlPlane,
  startKubelet,
} from './control-plane.ts'

const PODS = ['db-coppice-0', 'db-coppice-1', 'db-coppice-2'] as const
const ONE_AT_A_TIME = PODS.map((pod) => `serving ${pod} beside 2`).toReversed()
/** Kubernetes replaced the pods of this release's chart. */
const FORMER_CHART = join(dir, 'chart-0.11.0')
const WAIT = ['--wait', '--timeout', `${SLOW_MS}ms`]

/** The commands for the release `db` in a namespace of its own. */
function releaseIn(namespace: string) {
  const kubectl = (...args: string[]) => run(['kubectl', '--namespace', namespace, ...args])
  const helm = (...args: string[]) => run(['helm', '--namespace', namespace, ...args])
  const linesOf = (kind: string): string[] => {
    const file = join(dir, `${namespace}.${kind}`)
    return existsSync(file) ? readFileSync(file, 'utf8').split('\n').filter(Boolean) : []
  }
  const ofPods = (path: string) =>
    kubectl('get', 'pods', '-l', 'app.kubernetes.io/name=coppice', '-o', `jsonpath={.items[*].${path}}`)
  return {
    kubectl,
    helm,
    upgrade: (values: string, ...flags: string[]) =>
      helm('upgrade', 'db', CHART, '--reset-then-reuse-values', '--set', values, ...flags),
    /** Takes a state of kubelet-main.mjs, which lasts until the pod is replaced. */
    async setState(pod: string, state: string) {
      await kubectl('annotate', 'pod', pod, '--overwrite', `state=${state}`)
      const isReady = state === 'ready' || state === 'silent'
      await kubectl('wait', `pod/${pod}`, `--for=condition=Ready=${isReady}`, `--timeout=${SLOW_MS}ms`)
    },
    tags: async () => (await ofPods('spec.containers[0].image')).replaceAll('coppice:', ''),
    stops: () => linesOf('stops'),
    untilLogged: (line: string) => until(`"${line}" in the log`, () => linesOf('log').at(-1) === line, SLOW_MS),
    untilReady: () =>
      until('ready pods', async () => (await ofPods('status.conditions[0].status')) === 'True True True', SLOW_MS),
    /** The guide's command that waits for a rollout. */
    untilRolledOut: () =>
      kubectl(...commandsOf('docs/operating/containers.md', 'rollout status').split('\n')[1]!.split(' ').slice(1)),
  }
}

async function install(namespace: string, chart = CHART, ...flags: string[]) {
  const release = releaseIn(namespace)
  await release.helm('install', 'db', chart, '--create-namespace', '--set', 'image.tag=old', ...flags)
  await release.untilReady()
  return release
}

describe.skipIf(network === undefined)('a rollout of the chart', { timeout: SLOW_MS, concurrent: true }, () => {
  beforeAll(async () => {
    unpackReleased('chart', FORMER_CHART, '0.11.0')
    await startControlPlane()
    startControllers()
    startKubelet()
  }, SLOW_MS)
  afterAll(removeControlPlane)

  test('replaces one pod at a time, and helm waits for its end', async ({ expect }) => {
    const { helm, upgrade, tags, stops } = await install('plain')
    await upgrade('image.tag=new', ...WAIT)
    expect([await tags(), stops()]).toEqual(['new new new', ONE_AT_A_TIME])
    await helm('rollback', 'db', ...WAIT)
    expect([await tags(), stops()]).toEqual(['old old old', [...ONE_AT_A_TIME, ...ONE_AT_A_TIME]])
  })

  test('replaces the pods after kubectl rollout restart', async ({ expect }) => {
    const { kubectl, stops } = await install('restart')
    await kubectl('rollout', 'restart', 'statefulset/db-coppice')
    await expect.poll(stops, { timeout: SLOW_MS }).toEqual(ONE_AT_A_TIME)
  })

  test('stops no serving pod while a node is down that Kubernetes still counts as ready', async ({ expect }) => {
    const { kubectl, upgrade, setState, stops, untilLogged, untilRolledOut, tags } = await install('down')
    // The pod of a failed node cannot end.
    await kubectl('patch', 'pod', PODS[0], '-p', '{"metadata":{"finalizers":["test.invalid/node"]}}')
    await setState(PODS[0], 'silent')
    await upgrade('image.tag=new')
    await until('the first stop', () => stops().length > 0, SLOW_MS)
    await untilLogged(`waiting for ${PODS[0]}`)
    expect(stops()).toEqual([`down ${PODS[0]} beside 2`])
    await kubectl('patch', 'pod', PODS[0], '-p', '{"metadata":{"finalizers":null}}')
    await untilRolledOut()
    expect([await tags(), stops().slice(1)]).toEqual(['new new new', ONE_AT_A_TIME.slice(0, 2)])
  })

  test.for(['crashing', 'unready'])(
    'ends at a new pod that is %s, which a rollback repairs',
    async (tag, { expect }) => {
      const { helm, upgrade, tags, stops, untilLogged } = await install(tag)
      await upgrade(`image.tag=${tag}`)
      await expect.poll(tags, { timeout: SLOW_MS }).toBe(`old old ${tag}`)
      await untilLogged(`waiting for ${PODS[2]}`)
      await helm('rollback', 'db', ...WAIT)
      expect([await tags(), stops()]).toEqual(['old old old', [ONE_AT_A_TIME[0], `down ${PODS[2]} beside 2`]])
    },
  )

  test('stops no pod for an image that cannot be pulled, or with the strategy OnDelete', async ({ expect }) => {
    const { kubectl, upgrade, tags, stops } = await install('missing')
    await upgrade('image.tag=missing')
    await upgrade('image.tag=new,updateStrategy=OnDelete', ...WAIT)
    expect([await kubectl('get', 'deployments', '-o', 'name'), stops()]).toEqual(['', []])
    await upgrade('updateStrategy=RollingUpdate', ...WAIT)
    expect([await tags(), stops()]).toEqual(['new new new', ONE_AT_A_TIME])
  })

  test.for(['true', 'false'])(
    'upgrades the chart of 0.11.0 with --server-side=%s, although its probe holds two pods back',
    async (isServerSide, { expect }) => {
      const release = await install(`former-${isServerSide}`, FORMER_CHART, `--server-side=${isServerSide}`)
      const { helm, upgrade, setState, tags, stops } = release
      await setState(PODS[0], 'crashing')
      for (const pod of PODS.slice(1)) await setState(pod, 'held')
      await upgrade('image.tag=new', ...WAIT)
      const expected = [`down ${PODS[0]} beside 2`, ...ONE_AT_A_TIME.slice(0, 2)]
      expect([await tags(), stops()]).toEqual(['new new new', expected])
      await helm('rollback', 'db')
      await expect.poll(tags, { timeout: SLOW_MS }).toBe('old old old')
    },
  )

  test.for(['true', 'false'])(
    'follows manifests that replace those of 0.11.0 through kubectl apply --server-side=%s',
    async (isServerSide, { expect }) => {
      const namespace = `synced-${isServerSide}`
      const { kubectl, helm, tags, stops, untilReady, untilRolledOut } = releaseIn(namespace)
      const sync = async (chart: string, tag: string) =>
        run(
          ['kubectl', '--namespace', namespace, 'apply', `--server-side=${isServerSide}`, '-f', '-'],
          await helm('template', 'db', chart, '--set', `image.tag=${tag}`),
        )
      await kubectl('create', 'namespace', namespace)
      await sync(FORMER_CHART, 'old')
      await untilReady()
      await sync(CHART, 'new')
      await untilRolledOut()
      expect([await tags(), stops()]).toEqual(['new new new', ONE_AT_A_TIME])
    },
  )

  test('adds a spare but removes none while a pod is down', async ({ expect }) => {
    const { upgrade, setState, untilLogged } = await install('spare')
    await setState(PODS[0], 'crashing')
    await upgrade('replicas=4')
    await until('the spare', () => setState('db-coppice-3', 'ready').then(() => true), SLOW_MS)
    await untilLogged(`waiting for ${PODS[0]}`)
    await expect(upgrade('replicas=3')).rejects.toThrow('would remove db-coppice-3 while db-coppice-0')
  })

  test('applies a recovery while no pod is ready', async ({ expect }) => {
    const { kubectl, upgrade, setState } = await install('lost')
    for (const pod of PODS) await setState(pod, 'unready')
    await upgrade(`recover.pod=${PODS[1]}`)
    expect(await kubectl('get', 'statefulset/db-coppice', '-o', 'json')).toContain('RECOVER_POD')
  })

  test('keeps the fields that an installed StatefulSet cannot change', async ({ expect }) => {
    const { kubectl } = await install('immutable')
    const { spec } = JSON.parse(await kubectl('get', 'statefulset/db-coppice', '-o', 'json'))
    expect(spec).toMatchObject({
      podManagementPolicy: 'Parallel',
      serviceName: 'db-coppice',
      volumeClaimTemplates: [
        {
          metadata: { name: 'data' },
          spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '10Gi' } } },
        },
      ],
    })
    expect(spec.selector).toEqual({
      matchLabels: { 'app.kubernetes.io/name': 'coppice', 'app.kubernetes.io/instance': 'db' },
    })
  })
})
