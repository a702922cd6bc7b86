// One problem of a cluster: its cause, its effect, and what to do about it.

/** A problem of a cluster, described for an operator. */
export interface Finding {
  /** A stable identifier for this kind of problem. */
  readonly name: string
  readonly cause: string
  /** The effect on the cluster's users; '' when the cause already states it. */
  readonly effect: string
  /** The operator's next step; '' when the problem resolves itself. */
  readonly next: string
  /**
   * The commands in the advice `next` that can be run exactly as printed, on the host from which the cluster was
   * inspected.
   */
  readonly commands?: readonly string[]
  /** The groups that are affected; absent when the problem is not specific to groups. */
  readonly groups?: readonly string[]
  /** True when nothing is broken but something could be improved. */
  readonly isAdvice?: true
  /** True for advice about a setup that may be intended. It does not fail `doctor --strict`. */
  readonly isHint?: true
}

/** Formats a finding as one line of text. */
export function describeFinding({ cause, effect, next }: Pick<Finding, 'cause' | 'effect' | 'next'>): string {
  const [only = '', ...more] = [cause, effect, next].filter((part) => part !== '')
  return more.length === 0 ? only : `${[only, ...more].join('. ')}.`
}

/** Joins names as in a sentence: "a, b and c". `Intl.ListFormat` would cost a server 6 MiB of memory. */
export function listOf(ids: readonly string[]): string {
  return ids.length < 2 ? ids.join('') : `${ids.slice(0, -1).join(', ')} and ${ids.at(-1)}`
}

/** When findings of several groups are merged, at most this many of their effects are listed. */
const MAX_EFFECTS = 5

/** Merges findings that share their cause and remedy, so that one failed server is reported once for all groups. */
export function mergedAcrossGroups(findings: readonly Finding[]): Finding[] {
  const alike = new Map<string, Finding[]>()
  for (const finding of findings) {
    const key = `${finding.cause}\n${finding.next}`
    alike.set(key, [...(alike.get(key) ?? []), finding])
  }
  return [...alike.values()].map((all) => {
    const serious = all.filter(({ isAdvice }) => isAdvice !== true)
    const advice = all.filter(({ isAdvice, isHint }) => isAdvice === true && isHint !== true)
    const ordered = [...serious, ...advice, ...all.filter(({ isHint }) => isHint === true)]
    const effects = [...new Set(ordered.map(({ effect }) => effect))]
    const more = effects.length > MAX_EFFECTS ? [`${effects.length - MAX_EFFECTS} more groups are affected`] : []
    const groups = all.flatMap((each) => each.groups ?? [])
    return {
      ...(serious.find(({ name }) => name === 'members') ?? ordered[0]!),
      effect: [...effects.slice(0, MAX_EFFECTS), ...more].join('. '),
      ...(groups.length === 0 ? {} : { groups }),
    }
  })
}
