// Decides which pod a rollout replaces next. It stops a pod's servers only while those of all other pods serve.

/**
 * @typedef {object} PodState
 * @property {string} name
 * @property {boolean} isOutdated The pod exists, is not being deleted, and has an earlier template.
 * @property {boolean} runsServers Servers that are not ready may still hold a vote that the others need.
 * @property {boolean} isServing Its servers have just answered that they are ready.
 * @property {boolean} isSettled They have done so for long enough to rule out a crash right after the start.
 * @property {boolean} isReady Kubernetes counts the pod as ready. It notices a failed node only after most of a minute.
 */

/**
 * Returns the pod to replace, or the names of the pods to wait for. The rollout is complete if there is neither.
 *
 * @template {PodState} Pod
 * @param {Pod[]} pods In the order of their numbers.
 * @returns {{ replace?: Pod, waitFor: string[] }}
 */
export function nextStep(pods) {
  const outdated = pods.filter((pod) => pod.isOutdated)
  const idle = outdated.findLast((pod) => !pod.runsServers)
  if (idle !== undefined) return { replace: idle, waitFor: [] }
  // A pod that is down goes first, because the new template may be its repair.
  const next = outdated.findLast((pod) => !pod.isServing) ?? outdated.findLast((pod) => !pod.isReady) ?? outdated.at(-1)
  const blocks = next === undefined ? (pod) => !(pod.isServing && pod.isReady) : (pod) => pod !== next && !pod.isSettled
  const waitFor = pods.filter(blocks).map((pod) => pod.name)
  return waitFor.length > 0 || next === undefined ? { waitFor } : { replace: next, waitFor }
}
