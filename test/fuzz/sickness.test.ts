// Random seeds of the simulator in which servers are sick rather than dead (PROTOCOL 2.8).
import { nodeBytes, nodeText } from '@coppice/runtime'
import { randomSickness, runSeed } from '@coppice/sim'
import { expect, test } from 'vitest'
import { rounds } from '../kit/index.mjs'

const ports = { bytes: nodeBytes, text: nodeText }

/** These seeds combine thin, lossy or slow links with retransmissions, changes of members or a paused member. */
const REGRESSIONS = [616, 746, 779, 1_316, 1_486, 1_759, 2_015, 2_210, 2_402, 2_553, 2_586, 2_952]
const SEEDS = new Set([...Array.from({ length: rounds(20, 3_000) }, (_, i) => i + 1), ...REGRESSIONS])

test.each([...SEEDS])(
  'with the sicknesses of seed %i, latency recovers and no healthy member is removed',
  async (seed) => {
    const { plan, play } = randomSickness(seed)
    const { violation, transcript } = await runSeed(seed, { ports, plan, scenario: play })
    expect(violation, transcript.slice(-60).join('\n')).toBeUndefined()
  },
)
