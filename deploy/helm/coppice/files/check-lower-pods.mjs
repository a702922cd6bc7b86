// The startup probe of a pod's second container. It fails while the servers of a pod with a lower number are not ready.
// Kubernetes ignores those pods in a rolling update, and would stop the next one beside a pod that has just failed.
import { get } from 'node:https'

const { POD_HOST, POD_NAME } = process.env
const TIMEOUT_MS = 5_000
const [, prefix, ownNumber] = /^(.*-)(\d+)$/.exec(POD_NAME)

function isReady(pod) {
  const url = `https://${POD_HOST.replace(POD_NAME, pod)}:7111/readyz?all`
  // Like the kubelet's probes, this request carries no secret and does not verify the certificate.
  const options = { rejectUnauthorized: false, signal: AbortSignal.timeout(TIMEOUT_MS) }
  return new Promise((resolve) => {
    get(url, options, (response) => resolve(response.resume().statusCode === 200)).on('error', () => resolve(false))
  })
}

const pods = Array.from({ length: Number(ownNumber) }, (_, number) => prefix + number)
const answers = await Promise.all(pods.map(isReady))
const down = pods.filter((_, i) => !answers[i])
if (down.length > 0) {
  process.stdout.write(`waiting for ${down.join(', ')}\n`)
  process.exitCode = 1
}
