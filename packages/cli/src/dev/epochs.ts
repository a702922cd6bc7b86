// Follows the epochs of a dev cluster. A new epoch is a write to the config servers' directories, so an idle cluster is
// polled only rarely.
import type { GroupView } from '@coppice/clerk'
import { whenAborted, type EpochSummary } from '@coppice/protocol'
import { FileChanges } from '@coppice/runtime/server'
import { poll } from '@coppice/server/internal/base'
import { note, paint } from '../base/output.ts'
import { causeText } from '../inspection/epoch-cause.ts'

const FORM_TIMEOUT_MS = 60_000
/** The interval of polls until the group has formed. */
const POLL_MS = 200

/**
 * Calls `onFirst` once the group has members, and prints every later epoch until `signal` aborts. `registers` are the
 * files in which the config servers store their registers.
 */
export async function watchEpochs(
  addresses: readonly string[],
  registers: readonly string[],
  group: string,
  signal: AbortSignal,
  onFirst: (epoch: EpochSummary | undefined, view: GroupView) => void,
): Promise<void> {
  const { connectAdmin } = await import('@coppice/clerk')
  const admin = connectAdmin(addresses, { group, timeout: 2_000 })
  whenAborted(signal, () => admin.close())
  let epoch = -1
  let warned = false
  let waited = false
  const begun = performance.now()
  /** Resolves to true if the group must be polled again even without a write. */
  const report = async (): Promise<boolean> => {
    const view = await admin.getGroup().catch(() => undefined)
    const { state } = view ?? {}
    if (state !== undefined && state.epoch > epoch && state.members.length > 0) {
      const news = state.history.filter((each) => each.epoch > epoch).sort((x, y) => x.epoch - y.epoch)
      // An epoch's write pause is recorded a moment after the epoch starts, so wait one more poll for it.
      waited = epoch >= 0 && news.at(-1)?.writePauseMs === null && !waited
      if (!waited) {
        if (epoch < 0) onFirst(news.at(-1), view!)
        else for (const each of news) note(epochLine(each))
        epoch = state.epoch
      }
    }
    if (epoch < 0 && !warned && performance.now() - begun > FORM_TIMEOUT_MS) {
      warned = true
      note(paint('yellow', `the group has not formed after ${FORM_TIMEOUT_MS / 1_000} s; see the logs`, process.stderr))
    }
    return epoch < 0 || state?.epoch !== epoch
  }
  await poll(() => !signal.aborted && report(), { until: (again) => !again, everyMs: POLL_MS })
  if (signal.aborted) return
  const changes = new FileChanges(registers, report)
  whenAborted(signal, () => changes.close())
}

function epochLine({ epoch, members, cause, detail, writePauseMs }: EpochSummary): string {
  const pause = writePauseMs === null ? '' : `, write pause ${Math.round(writePauseMs)} ms`
  return `epoch ${epoch}: ${members.join(', ')} (${causeText({ cause, detail })})${pause}`
}
