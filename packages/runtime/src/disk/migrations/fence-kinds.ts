// Releases 0.3.0 and 0.4.0 recorded only the message of a fence.

/** The kind of a fence that does not name its kind. */
export function kindOfReleasedFence(message: string): 'recovery' | 'restore' | 'replaced' {
  if (message.startsWith('a recovery was interrupted.')) return 'recovery'
  return message.startsWith('a restore was interrupted.') ? 'restore' : 'replaced'
}
