// Upgrades of the Helm chart under the real StatefulSet controller. No pod runs: the tests report the pods' status, as
// kubelets would.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../kit/index.mjs'
import { commandsOf } from '../support/tarball.ts'
import {
  CHART,
  network,
  removeControlPlane,
  run,
  SLOW_MS,
  startControllers,
  startControlPlane,
} from './control-plane.ts'

const PODS = ['db-coppice-0', 'db-coppice-1', 'db-coppice-2'] as const
const REFUSAL = 'this upgrade would stop db-coppice-1 while db-coppice-0 is not ready'

/** The release `db` in a namespace of its own. */
async function install(namespace: string) {
  const kubectl = (...args: string[]) => run(['kubectl', '--namespace', namespace, ...args])
  const helm = (...args: string[]) => run(['helm', '--namespace', namespace, ...args])
  const upgrade = (values: string) => helm('upgrade', 'db', CHART, '--reset-then-reuse-values', '--set', values)
  const setStatus = (pod: string, status: object) =>
    until(pod, () =>
      kubectl('patch', 'pod', pod, '--subresource=status', '--type=merge', '-p', JSON.stringify({ status })),
    )
  const condition = (type: string, holds: boolean) => ({
    type,
    status: holds ? 'True' : 'False',
    // Earlier than minReadySeconds.
    lastTransitionTime: '2020-01-01T00:00:00Z',
  })
  const setReady = (pod: string, isReady: boolean) =>
    setStatus(pod, { phase: 'Running', conditions: [condition('Ready', isReady)] })
  /** The pod's servers are ready, and its second container waits for another pod. */
  const setWaiting = (pod: string) =>
    setStatus(pod, {
      conditions: [condition('Ready', false), condition('ContainersReady', false)],
      containerStatuses: [{ name: 'coppice', ready: true, restartCount: 0, image: 'coppice', imageID: '' }],
    })
  /** The image tag of each pod, once the controller has acted on the newest StatefulSet. */
  const tags = async (): Promise<string> => {
    await until('the controller', async () => {
      const { metadata, status } = JSON.parse(await kubectl('get', 'statefulset/db-coppice', '-o', 'json'))
      return status.observedGeneration === metadata.generation
    })
    return (await kubectl('get', 'pods', '-o', 'jsonpath={.items[*].spec.containers[0].image}')).replaceAll(
      'coppice:',
      '',
    )
  }
  const hasTags = (wanted: string) => expect.poll(tags, { timeout: SLOW_MS }).toBe(wanted)
  await helm('install', 'db', CHART, '--create-namespace', '--set', 'image.tag=old')
  for (const pod of PODS) await setReady(pod, true)
  return { kubectl, helm, upgrade, setReady, setWaiting, tags, hasTags }
}

describe.skipIf(network === undefined)('an upgrade of the chart', { timeout: SLOW_MS }, () => {
  beforeAll(async () => {
    await startControlPlane()
    startControllers()
  }, SLOW_MS)
  afterAll(removeControlPlane)

  test('stops no ready pod while another is down, and replaces one at a time when all are back', async () => {
    const { upgrade, setReady, setWaiting, tags, hasTags } = await install('down')
    await setReady(PODS[0], false)
    await expect(upgrade('image.tag=new')).rejects.toThrow(REFUSAL)
    await setWaiting(PODS[1])
    await expect(upgrade('image.tag=new')).rejects.toThrow(REFUSAL)
    await setReady(PODS[0], true)
    await setReady(PODS[1], false)
    await expect(upgrade('image.tag=new')).rejects.toThrow('would stop db-coppice-2 while db-coppice-1')
    expect(await tags()).toBe('old old old')

    // The pod that is down is the first to be replaced, so this is safe.
    await setReady(PODS[1], true)
    await setReady(PODS[2], false)
    await upgrade('image.tag=new')
    await hasTags('old old new')
    await setReady(PODS[2], true)
    await hasTags('old new new')
    await setReady(PODS[1], true)
    await hasTags('new new new')
  })

  test("adds a spare but removes none while a pod is down, and the guide's commands repair that pod", async () => {
    const { kubectl, helm, upgrade, setReady, tags, hasTags } = await install('repair')
    await setReady(PODS[0], false)
    await upgrade('replicas=4')
    await setReady('db-coppice-3', true)
    await expect(upgrade('replicas=3')).rejects.toThrow('would stop db-coppice-3 while db-coppice-0')
    const [repair, remove] = commandsOf('docs/operating/kubernetes.md', 'OnDelete').split('\n')
    await helm(...repair!.replace('deploy/helm/coppice', CHART).split(' ').slice(1), '--set', 'image.tag=new')
    expect(await tags()).toBe('old old old old')
    await kubectl(...remove!.split(' ').slice(1))
    await hasTags('new old old old')
    await expect(upgrade('updateStrategy=RollingUpdate')).rejects.toThrow(REFUSAL)
    await setReady(PODS[0], true)
    await upgrade('updateStrategy=RollingUpdate')
    await hasTags('new old old new')
  })

  test('applies a recovery while no pod is ready', async () => {
    const { kubectl, upgrade, setReady } = await install('lost')
    for (const pod of PODS) await setReady(pod, false)
    await upgrade(`recover.pod=${PODS[1]}`)
    expect(await kubectl('get', 'statefulset/db-coppice', '-o', 'json')).toContain('RECOVER_POD')
  })

  test('keeps the fields that an installed StatefulSet cannot change', async () => {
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
