#!/usr/bin/env node
// Checks that a real etcd gives the answers in test/vectors/etcd-api.json, against which our own API is tested.
//
//   node test/oracles/etcd/check-json-api.mjs            starts etcd 3.5 on loopback, with temporary data
import { play, stories } from './json-stories.mjs'
import { findEtcd35, NO_ETCD_35, startEtcd } from '../../kit/servers.mjs'

const program = findEtcd35()
if (program === undefined) {
  console.log(`skipped: ${NO_ETCD_35}`)
  process.exit(0)
}
const etcd = await startEtcd(1, { program })
try {
  let wrong = 0
  for (const story of stories) {
    const problems = await play(story, `http://${etcd.addresses[0]}/v3`)
    wrong += problems.length
    console.log(`${problems.length === 0 ? 'same' : 'DIFFERENT'}: ${story.story}`)
    for (const problem of problems) console.log(`  ${problem}`)
  }
  process.exitCode = wrong === 0 ? 0 : 1
} finally {
  await etcd.close()
}
