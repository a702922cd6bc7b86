// Exports of earlier releases that the protocol no longer uses.

/**
 * Whether every quorum that includes one voter also includes one of `others` of the other voters.
 * @deprecated It has no replacement.
 * @internal
 */
export function meetsEveryQuorum(others: number, voters: number): boolean {
  return voters === 1 || 2 * others >= voters
}
