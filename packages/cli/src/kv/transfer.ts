// The bookkeeping that import and export share: the transferred files or keys, the omitted ones with their reasons, and
// the final report.
import { EXIT } from '@coppice/server/internal/base'
import { bytesText, jsonText, note, onOneLine, paint, print, printJson, type Progress } from '../base/output.ts'
import { shownName } from './show.ts'

interface LeftOut {
  readonly path: string
  readonly reason: string
  /** True for special files, which have no content and do not count as failures. */
  readonly expected: boolean
}

export class Transfer {
  count = 0
  bytes = 0
  /** The part of `count` that was there already (--resume, --if-absent). */
  unchanged = 0
  /** The keys that are not imported because their ttl is over. They are not part of `count`. */
  expired = 0
  readonly #leftOut: LeftOut[] = []
  readonly #unit: 'files' | 'keys'
  readonly #begun = performance.now()

  constructor(unit: 'files' | 'keys') {
    this.#unit = unit
  }

  leave(path: Uint8Array, reason: string, expected = false): void {
    this.#leftOut.push({ path: shownName(path), reason: onOneLine(reason), expected })
  }

  show(progress: Progress, total = this.count): void {
    if (process.stderr.isTTY !== true) return
    const perSecond = (this.bytes * 1_000) / Math.max(performance.now() - this.#begun, 1)
    progress.update(this.count, total, `${bytesText(this.bytes)} ${bytesText(Math.round(perSecond))}/s`)
  }

  /** Prints the result and returns the exit code. If stdout has the data, the result goes to stderr. */
  report(json: boolean, verb: string, { digest, isPiped }: { digest?: string; isPiped?: boolean } = {}): number {
    const { count, bytes, unchanged, expired } = this
    const seconds = (performance.now() - this.#begun) / 1_000
    const skipped = this.#leftOut.filter(({ expected }) => expected)
    const failed = this.#leftOut.filter(({ expected }) => !expected)
    for (const { path, reason } of skipped) note(paint('dim', `skipped  ${path}  (${reason})`, process.stderr))
    for (const { path, reason } of failed) note(`${paint('yellow', 'left out', process.stderr)} ${path}  (${reason})`)
    if (json) {
      const plain = (list: readonly LeftOut[]): object[] => list.map(({ path, reason }) => ({ path, reason }))
      const lists = { skipped: plain(skipped), leftOut: plain(failed) }
      const result = { [this.#unit]: count, bytes, unchanged, expired, seconds, digest, ...lists }
      if (isPiped === true) note(jsonText(result))
      else printJson(result)
    } else {
      const same = unchanged === 0 ? '' : `, ${unchanged} unchanged`
      const say = isPiped === true ? note : print
      say(`${verb} ${count} ${this.#unit}, ${bytesText(bytes)}${same} in ${seconds.toFixed(1)} s`)
      if (expired > 0)
        say(
          `${expired} ${expired === 1 ? 'key has' : 'keys have'} expired since the export; --keep-expired would import such keys`,
        )
      if (digest !== undefined) say(`digest ${digest}`)
      if (failed.length > 0) note(`${failed.length} left out`)
    }
    return failed.length === 0 ? EXIT.ok : EXIT.incomplete
  }
}
