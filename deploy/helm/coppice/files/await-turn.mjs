// Decides how a pod starts. It writes "run", "init", "restore", "recover", or the line with which to join the cluster.
// The answer goes to descriptor 3, because a preloaded module may print on stdout.
//
// REQUEST names a restore or a recovery that the chart's values ask for. The join Secret records each request that has
// been carried out, so values that stay in place never replace the cluster a second time.
import { lookup } from 'node:dns/promises'
import { existsSync, writeSync } from 'node:fs'
import { connect } from 'node:net'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { readSecret } from './kubernetes.mjs'

const { COPPICE_DATA, POD_HOST, POD_NAME, REQUEST, RECOVER_POD, REPLICAS } = process.env
const RETRY_MS = 2_000
const CONNECT_TIMEOUT_MS = 2_000
const REPLICA_PORT = 7111
const LARGEST_SIZE = 7
const isFirstPod = POD_NAME.endsWith('-0')
const hasData = existsSync(join(COPPICE_DATA, 'machine.json'))

function runsServers(pod) {
  return new Promise((resolve) => {
    const socket = connect({ host: POD_HOST.replace(POD_NAME, pod), port: REPLICA_PORT, timeout: CONNECT_TIMEOUT_MS })
    const end = (isRunning) => () => (socket.destroy(), resolve(isRunning))
    socket.on('connect', end(true)).on('error', end(false)).on('timeout', end(false))
  })
}

/** The name of a pod other than the first, among the first `count`, whose servers run. */
async function survivorAmong(count) {
  const pods = Array.from({ length: count - 1 }, (_, i) => POD_NAME.replace(/0$/, String(i + 1)))
  const running = await Promise.all(pods.map(runsServers))
  return pods[running.indexOf(true)]
}

/** Throws the reason why this pod has to wait. */
async function nextStep() {
  if (hasData && existsSync(join(dirname(COPPICE_DATA), REQUEST))) return 'run'
  // A new pod's DNS record appears a moment after the pod, and the servers advertise that name.
  await lookup(POD_HOST)
  const secret = await readSecret('join')
  if (REQUEST === undefined || REQUEST in secret) {
    if (hasData) return 'run'
    // The first pod also joins if a cluster exists, so the loss of its volume cannot create a second cluster.
    if (secret.line !== undefined) return secret.line
    if (!isFirstPod) throw new Error('the first pod has not created the cluster yet')
    const survivor = await survivorAmong(LARGEST_SIZE)
    if (survivor === undefined) return 'init'
    throw new Error(`${survivor} runs a cluster, and has not yet published a new join line`)
  }
  if (RECOVER_POD !== undefined) {
    if (hasData) return 'recover'
    throw new Error(
      RECOVER_POD === POD_NAME
        ? 'recover.pod names this pod, but its volume is empty'
        : `${RECOVER_POD} has not recovered the cluster yet`,
    )
  }
  if (!isFirstPod)
    throw new Error('the first pod has not restored the cluster yet; it does so when its volume is empty')
  const survivor = await survivorAmong(Number(REPLICAS))
  if (survivor !== undefined)
    throw new Error(`${survivor} still runs a cluster. To keep that cluster, remove the value restore.from`)
  return 'restore'
}

for (;;) {
  try {
    writeSync(3, await nextStep())
    break
  } catch (error) {
    process.stderr.write(`waiting: ${error.message}\n`)
  }
  await sleep(RETRY_MS)
}
