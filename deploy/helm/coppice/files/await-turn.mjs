// Decides how a pod with an empty volume starts. It prints the line with which to join the cluster, or nothing
// when this pod has to create the cluster.
import { lookup } from 'node:dns/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { readSecret } from './kubernetes.mjs'

const { POD_HOST, POD_NAME } = process.env
const RETRY_MS = 2_000

for (;;) {
  try {
    // A new pod's DNS record appears a moment after the pod, and the servers listen under that name.
    await lookup(POD_HOST)
    const { line } = await readSecret('join')
    // The first pod also joins if a cluster exists, so the loss of its volume cannot create a second cluster.
    if (line !== undefined) process.stdout.write(line)
    if (line !== undefined || POD_NAME.endsWith('-0')) break
    process.stderr.write('waiting for the first pod to create the cluster\n')
  } catch (error) {
    process.stderr.write(`waiting: ${error.message}\n`)
  }
  await sleep(RETRY_MS)
}
