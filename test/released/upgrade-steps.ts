// The programs of the previous release's manual and examples that need an upgrade step of the changelog. All others run
// unchanged. The list is emptied at each release.

export interface UpgradeStep {
  /** A program of the manual as PAGE:LINE, or a file below examples/. */
  readonly program: string
  /** Words of the step in the changelog's newest section. */
  readonly step: string
  /** The step's change to this program. `find` occurs in it exactly once. */
  readonly find: string
  readonly replace: string
}

export const UPGRADE_STEPS: readonly UpgradeStep[] = []

/** Returns the code of a program after its upgrade steps. */
export function upgraded(program: string, code: string): string {
  return UPGRADE_STEPS.filter((each) => each.program === program).reduce((text, { find, replace }) => {
    const parts = text.split(find)
    if (parts.length !== 2) throw new Error(`${JSON.stringify(find)} occurs ${parts.length - 1} times in ${program}`)
    return parts.join(replace)
  }, code)
}
