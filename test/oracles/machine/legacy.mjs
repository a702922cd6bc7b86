// Checks that entries in log formats before 5 replay as the release that wrote them ran them, faults included.
import { COMMANDS_PER_SEED, MAX_STATE_LENGTH } from './compare.mjs'
import { print, randomFrom } from './values.mjs'

/** V8's message for a DataCloneError depends on the kind of proxy. */
const failureOf = ({ name, message }) => (name === 'DataCloneError' ? name : `${name}: ${message}`)

/**
 * Returns one line per command, with its reply, everything that it has sent, and the state after it. The list ends
 * early if the replica crashes or its state becomes unreadable, which happens only in the old release.
 */
export function legacyTranscript(seed, newReplica) {
  const r = randomFrom(seed)
  const replica = newReplica(seed, { isLegacy: true })
  const lines = []
  for (let i = 0; i < COMMANDS_PER_SEED; i++) {
    try {
      const reply = replica.call('run', { seed: r.int(2 ** 32), isPortable: true })
      const sent = print(replica.drain())
      replica.machine.hash()
      const { value: state } = replica.ask('state')
      if (state === undefined || state.length > MAX_STATE_LENGTH) break
      lines.push(`${reply.kind === 'done' ? print(reply.value) : failureOf(reply)} | ${sent} | ${state}`)
    } catch (error) {
      if (error.name === 'StateError') break
      throw error
    }
  }
  return lines
}
