// Directed scenarios about the drain of a planned change (PROTOCOL 2): what a drained primary must not do, and what
// ends a drain.
import type { Message } from '@coppice/protocol'
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { scripted, type Scripted } from '../kit/script.ts'

/** Writes continuously, several puts at a time, until it is stopped. Every put must succeed. */
function writeOn(client: Scripted): () => Promise<void> {
  let stopped = false
  const loop = async (): Promise<void> => {
    while (!stopped) await Promise.all([client.puts('x', 1), client.puts('y', 1), client.puts('z', 1)])
  }
  const ended = loop()
  return () => {
    stopped = true
    return ended
  }
}

export const DRAIN_SCENARIOS: readonly Scenario[] = [
  // Handovers under load. Each handover may wait only for the drained primary's reply. No state may be transferred, and
  // no lease may be waited for.
  scripted('handed-over-under-load', async (s) => {
    const stops = [1, 2, 3].map((i) => writeOn(s.client(`writer${i}`)))
    s.onMessage((from, to, { kind }) => {
      check(kind !== 'seal', 'drain', () => `${from} asks ${to} to seal an epoch that its primary ended`)
    })
    for (let epoch = 2; epoch < 10; epoch++) {
      await s.sleep(60)
      s.c.requestHandover(s.members[1]!)
      await s.until(() => s.running(epoch))
    }
    for (const stop of stops) await stop()
    for (const { epoch, catchUp, writePauseMs } of s.c.oracle.registers.newest!.history.slice(1)) {
      check(
        catchUp.every(({ how }) => how === 'none'),
        'drain',
        () => `epoch ${epoch} was shipped to a member`,
      )
      check((writePauseMs ?? 0) < 100, 'drain', () => `the hand-over to epoch ${epoch} took ${writePauseMs} ms`)
    }
  }),
  // The drained primary is sealed, and its backups learn of the new epoch late. A client that knows nothing of the
  // handover sends another write to the old primary.
  scripted('drained-and-sealed-and-asked-again', async (s) => {
    const [primary, target, other] = s.members
    const ignorant = s.client('ignorant')
    await ignorant.puts('y', 2)
    const late: readonly Message['kind'][] = ['report', 'enter', 'commit']
    const found = s.loseKinds(...late)
    s.c.requestHandover(target!)
    await s.until(() => primary!.store.meta.sealedFor > 1)
    check(other!.store.meta.sealedFor === 1, 'scenario', () => 'a backup has heard of the new epoch')
    await s.sleep(290)
    await ignorant.put('y', 120)
    // After this crash, any entry that the backups did not receive is lost.
    s.crash(primary!)
    primary!.start()
    // Stop dropping messages. The old primary's reply to the drain is enough for the next epoch to start where the old
    // epoch ends.
    found()
    await s.until(() => s.running(2))
    await ignorant.puts('y', 2)
  }),
  // The drained primary replies, crashes before its seal is durable, and returns before any replica learns of the next
  // epoch. A disk write that was in flight at the crash may become durable anyway, so the scenario repeats until the
  // seal is really lost.
  scripted('drained-and-restarted-and-asked-again', async (s) => {
    const ignorant = s.client('ignorant')
    let forgot = false
    while (!forgot) {
      const { epoch } = s.c.oracle.registers.newest!
      const [primary, target] = s.members
      await ignorant.puts('y', 2)
      const found = s.loseKinds('enter')
      let fell = false
      const stop = s.onMessage((from, _to, message) => {
        if (message.kind !== 'sealReply' || from !== primary!.id) return
        stop()
        s.c.kernel.after(0, () => {
          primary!.crash()
          forgot = primary!.store.meta.sealedFor < message.epoch
          primary!.start()
          fell = true
        })
      })
      s.c.requestHandover(target!)
      await s.until(() => fell)
      const asked = ignorant.put('y')
      await s.sleep(250)
      found()
      await asked
      await s.until(() => s.running(epoch + 1))
    }
    await ignorant.puts('y', 2)
  }),
]
