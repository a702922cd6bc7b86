// Random seeds of the simulator in which replicas pause their work after every few keys (R10).
import { nodeBytes, nodeText } from '@coppice/runtime'
import { runSeed } from '@coppice/sim'
import { expect, test } from 'vitest'
import { rounds } from '../../kit/index.mjs'

const ports = { bytes: nodeBytes, text: nodeText }

test.each(Array.from({ length: rounds(2, 300) }, (_, i) => i + 1))(
  'seed %i holds every invariant with small slices',
  async (seed) => {
    const { violation, transcript } = await runSeed(seed, { ports, plan: { sliceWork: 48 } })
    expect(violation, transcript.slice(-60).join('\n')).toBeUndefined()
  },
)
