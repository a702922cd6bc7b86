// The message texts that peers of wire versions 3 to 7 use in place of codes. Those peers search this release's
// messages for these texts, and this release searches their messages in turn. Nothing in this file may therefore be
// reworded. Peers of version 8 and later send and read codes, except for the two refusals at the end of this file. No other
// file may match the text of a peer's message.
import type { StatusCondition } from '../monitoring/conditions.js'

/**
 * The beginning of the status note of a voting config server that knows no leader.
 * @internal
 */
export const NO_LEADER_KNOWN = 'no leader is known'
/**
 * Part of the status note of a config server that has lost its data and therefore may not vote.
 * @internal
 */
export const STORE_NOT_KNOWN = 'is not the one the cluster knows under this name'
/**
 * Part of the status note of a primary whose state differs from that of a member.
 * @deprecated Look for the code `state-differs` in `conditionsOf(status)`.
 */
export const STATE_DIFFERS = 'its state differs from'
/**
 * Part of the status note of a primary whose state machine could not be upgraded.
 * @deprecated Look for the code `upgrade-failed` in `conditionsOf(status)`.
 */
export const UPGRADE_FAILED = 'the upgrade to'
/**
 * Part of the rejection of an operation that needs a newer version of the state machine.
 * @internal
 */
export const NOT_YET = ': not yet: '

/**
 * Matches the error messages with which a server rejects an operation or query that is unknown to its program, or that
 * has an unknown form.
 */
const UNKNOWN = /unknown (operation|query|flags|step|relation) \d|operation \d+ takes no|^txn .* limit of 1024$/

/**
 * Whether the rejection message of a server before wire version 8 corresponds to the reason `unsupported`.
 * @internal
 */
export function saysUnsupported(message: string): boolean {
  return message.includes(NOT_YET) || UNKNOWN.test(message)
}

/**
 * Extracts the conditions from the status note of a server before wire version 8.
 * @internal
 */
export function conditionsInNote(note: string): StatusCondition[] {
  if (note === '') return []
  if (note.includes(STORE_NOT_KNOWN)) return [{ code: 'unknown-store', message: note }]
  if (note.startsWith(NO_LEADER_KNOWN))
    return [{ code: note.startsWith(`${NO_LEADER_KNOWN}; a majority`) ? 'no-leader' : 'not-formed', message: note }]
  return note.split('; ').map((message) => {
    if (message.startsWith(UPGRADE_FAILED)) return { code: 'upgrade-failed', message }
    if (!message.startsWith(STATE_DIFFERS)) return { code: 'other', message }
    const server = /that of ([^,]+),/.exec(message)?.[1]
    return { code: 'state-differs', message, ...(server === undefined ? {} : { server }) }
  })
}

/** @internal Whether a server has refused a write because it does not know its form, or is held at an older release. */
export function saysFormatIsNewer(message: string): boolean {
  return /unknown (flags|relation)|needs the data format/.test(message)
}

/** @internal Whether a group has refused the marked input of a state machine's call, because it has older members. */
export function saysInputIsMarked(message: string): boolean {
  return /has no (command|query) "\$(raw|marked):|a schema that changes the type of its input needs every member/.test(
    message,
  )
}
