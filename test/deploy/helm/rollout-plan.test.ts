// The order in which the Helm chart replaces pods, for every combination of the states of three pods.
import { expect, test } from 'vitest'
import { nextStep } from '../../../deploy/helm/coppice/files/rollout-plan.mjs'

const DOWN = { runsServers: false, isServing: false, isSettled: false, isReady: false }
const UP = { runsServers: true, isServing: true, isSettled: true, isReady: true }
const STATES = [
  DOWN,
  { ...DOWN, runsServers: true },
  { ...DOWN, runsServers: true, isReady: true },
  { ...UP, isSettled: false },
  { ...UP, isReady: false },
  UP,
].flatMap((state) => [true, false].map((isOutdated) => ({ ...state, isOutdated })))
const CLUSTERS = STATES.flatMap((a) =>
  STATES.flatMap((b) => STATES.map((c) => [a, b, c].map((state, number) => ({ ...state, name: `pod-${number}` })))),
)

test('only an outdated pod is replaced, and its servers are stopped only while all others have settled', () => {
  const unsafe = CLUSTERS.filter((pods) => {
    const { replace } = nextStep(pods)
    if (replace === undefined) return false
    return !replace.isOutdated || (replace.runsServers && pods.some((pod) => pod !== replace && !pod.isSettled))
  })
  expect(unsafe).toEqual([])
})

test('an outdated pod that is the only one down is replaced first', () => {
  for (const pods of CLUSTERS) {
    const down = pods.filter((pod) => !pod.isSettled)
    if (down.length === 1 && down[0]!.isOutdated && !down[0]!.isServing) expect(nextStep(pods).replace).toBe(down[0])
  }
})

test('the rollout is complete exactly when all pods are up to date, serving and ready', () => {
  for (const pods of CLUSTERS) {
    const { replace, waitFor } = nextStep(pods)
    const isComplete = pods.every((pod) => !pod.isOutdated && pod.isServing && pod.isReady)
    expect(replace === undefined && waitFor.length === 0).toBe(isComplete)
  }
})
