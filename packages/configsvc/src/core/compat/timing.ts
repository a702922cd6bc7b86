// Derives the measurements that replicas of earlier releases do not report from those that they do.
import { OVERLOAD_STALL_MS, OVERLOAD_WRITE_MS, type Report } from '@coppice/protocol'

type Timing = NonNullable<Report['timing']>

export function completed(timing: Timing) {
  const { stallMs = timing.meanLateMs, syncMs = timing.writeMs } = timing
  const { overloaded = timing.lateMs >= OVERLOAD_STALL_MS || timing.writeMs >= OVERLOAD_WRITE_MS } = timing
  const { jitterMs = Math.max(timing.lateMs, (timing.commits?.worstMs ?? 0) / 2) } = timing
  const load: NonNullable<Timing['load']> = timing.load ?? (timing.busy === true ? ['cpu', 'link', 'disk'] : [])
  return { lateMs: timing.lateMs, stallMs, syncMs, jitterMs, load, overloaded }
}
