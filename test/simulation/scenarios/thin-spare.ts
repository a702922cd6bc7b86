// A scenario in which a sick member is replaced while one of the spares has a thin link (PROTOCOL 2.8).
import { check } from '@coppice/sim/internal/kit'
import { checkOnlySickRemoved } from '../kit/progress.ts'
import { repeat, SteadyWriter, untilDone } from '../kit/slow-kit.ts'

const VALUE_BYTES = 400

export const THIN_SPARE = untilDone(
  'member-is-replaced-beside-a-spare-on-a-thin-link',
  async (s) => {
    const writer = new SteadyWriter(s, 100, VALUE_BYTES)
    const [thin, backup] = [s.c.replicas.find((replica) => !s.members.includes(replica))!, s.members[1]!]
    s.c.network.bytesPerMsByHost.set(thin.id, VALUE_BYTES / 75)
    const cure = repeat(s, 600, () => backup.pause(300, false))
    const isReplaced = await s.until(() => s.members.length === 3 && !s.members.includes(backup), 60_000)
    check(isReplaced, 'I10', () => 'the stalling backup is not replaced')
    await writer.checkRecovers(60_000)
    checkOnlySickRemoved(writer.history, [thin.id, backup.id])
    cure()
    s.c.network.bytesPerMsByHost.delete(thin.id)
  },
  { spares: 2, zoned: false, idles: true, endsHeard: true, healMs: 300_000 },
)
