// The command of the rollout's pod. It replaces the outdated pods of the StatefulSet as rollout-plan.mjs decides, and
// becomes ready when none is left, so that tools which wait for a release wait for its rollout.
import { createServer } from 'node:http'
import { get } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import { callApi } from './kubernetes.mjs'
import { nextStep } from './rollout-plan.mjs'

const { CHECKSUM, POD_IP, PROBE_PORT, SETTLE_SECONDS, STATEFUL_SET } = process.env
const RETRY_MS = 1_000
/** "kubectl rollout restart" changes the template without starting this program again. */
const CHECK_EVERY_MS = 10_000
const PROBE_TIMEOUT_MS = 5_000
const REPLICA_PORT = 7111

/** For each uid of a pod, the time since which it has passed every probe. */
let servingSince = new Map()

function passesProbe(host) {
  // Like the kubelet's probes, this request carries no secret and does not verify the certificate.
  const options = { host, port: REPLICA_PORT, path: '/readyz?all', agent: false, rejectUnauthorized: false }
  return new Promise((resolve) => {
    const answered = (response) => resolve(response.resume().statusCode === 200)
    get({ ...options, signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) }, answered).on('error', () => resolve(false))
  })
}

async function observe(name, revision) {
  const { metadata, status = {} } = await callApi('GET', `pods/${name}`).catch((error) => {
    if (error.status === 404) return {}
    throw error
  })
  const stays = metadata !== undefined && metadata.deletionTimestamp === undefined
  const isReady = status.conditions?.find(({ type }) => type === 'Ready')?.status === 'True'
  const hasStarted = status.containerStatuses?.find((container) => container.name === 'coppice')?.started === true
  const isServing = stays && status.podIP !== undefined && (await passesProbe(status.podIP))
  const since = servingSince.get(metadata?.uid) ?? performance.now()
  return {
    name,
    metadata,
    since,
    isOutdated: stays && metadata.labels['controller-revision-hash'] !== revision,
    runsServers: hasStarted || isReady || isServing,
    isServing,
    isSettled: isServing && performance.now() - since >= Number(SETTLE_SECONDS) * 1_000,
    isReady,
  }
}

function replace({ name, metadata: { uid, resourceVersion }, isReady }) {
  // The decision holds only for the pod as it was observed.
  const deleteOptions = { preconditions: { uid, resourceVersion } }
  // The disruption budget has counted a pod that is not ready already, and could refuse its repair.
  if (!isReady) return callApi('DELETE', `pods/${name}`, deleteOptions)
  // The budget admits either this eviction or that of a simultaneous drain.
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name }, deleteOptions }
  return callApi('POST', `pods/${name}/eviction`, eviction)
}

/** Takes one step. Resolves with what it has done or waits for, and with undefined if the rollout is complete. */
async function step() {
  const { metadata, spec, status } = await callApi('GET', `statefulsets/${STATEFUL_SET}`)
  // Each revision of the release has its own rollout. One whose image cannot be pulled therefore stops no pod.
  if (metadata.annotations?.['checksum/rollout'] !== CHECKSUM || status.observedGeneration !== metadata.generation)
    return 'waiting for the StatefulSet of this revision'
  const names = Array.from({ length: spec.replicas }, (_, number) => `${STATEFUL_SET}-${number}`)
  const pods = await Promise.all(names.map((name) => observe(name, status.updateRevision)))
  servingSince = new Map(pods.filter((pod) => pod.isServing).map((pod) => [pod.metadata.uid, pod.since]))
  const { replace: pod, waitFor } = nextStep(pods)
  if (pod === undefined) return waitFor.length === 0 ? undefined : `waiting for ${waitFor.join(', ')}`
  if (pod.runsServers && status.replicas > spec.replicas) return 'waiting for the surplus pods to end'
  await replace(pod)
  return `replacing ${pod.name}`
}

/** Once true, it stays true: a pod that fails later is no fault of the rollout. */
let hasCompleted = false
createServer((_, response) => response.writeHead(hasCompleted ? 200 : 503).end()).listen(Number(PROBE_PORT), POD_IP)

let printed
for (;;) {
  const pending = await step().catch((error) => error.message)
  const isComplete = pending === undefined
  const line = pending ?? 'all pods are up to date'
  if (line !== printed) process.stderr.write(`${line}\n`)
  printed = line
  hasCompleted ||= isComplete
  // The pods are not watched during the long pause.
  if (isComplete) servingSince.clear()
  await sleep(isComplete ? CHECK_EVERY_MS : RETRY_MS)
}
