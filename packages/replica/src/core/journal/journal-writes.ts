// Sends the appends and syncs of a journal to the disk in order, and repeats them after the disk has refused one for
// lack of space (PROTOCOL 7 V4). Their blocks stay in memory meanwhile, and no later sync completes.
import type { Position } from './record.ts'
import type { BlockRequest, JournalDone } from './requests.ts'

type Request = Extract<BlockRequest, { op: 'append' | 'sync' }>

interface Write {
  readonly request: Request
  readonly then: (error: string | undefined) => void
}

export class JournalWrites {
  readonly #send: (request: Request, then: (done: JournalDone) => void) => void
  /** The writes that have not ended, oldest first. */
  #writes: Write[] = []
  /** While `probing`, only the oldest write is on its way. While `refused`, none is. */
  #state: 'flowing' | 'refused' | 'probing' = 'flowing'
  /** An append discards all later bytes, so the results of the writes that were sent behind a refused one do not count. */
  #refusals = 0
  /** The syncs that wait for the end of a hold, while there is one. */
  #held: Write[] | undefined

  constructor(send: (request: Request, then: (done: JournalDone) => void) => void) {
    this.#send = send
  }

  add(request: Request, then: Write['then']): void {
    const write = { request, then }
    if (request.op === 'sync' && this.#held !== undefined) return void this.#held.push(write)
    this.#writes.push(write)
    if (this.#state === 'flowing') this.#start(write)
  }

  /** Postpones new syncs until the returned function is called. There is one hold at a time. */
  holdSyncs(): () => void {
    const held: Write[] = (this.#held = [])
    return () => {
      this.#held = undefined
      for (const { request, then } of held) this.add(request, then)
    }
  }

  /** Tries the refused writes again, except for the blocks below `droppedTo`. Call it regularly. */
  retry(droppedTo: Position): void {
    if (this.#state !== 'refused') return
    const isObsolete = ({ request }: Write): boolean =>
      request.op === 'append' && request.at + request.bytes.length + (request.holeBytes ?? 0) <= droppedTo
    const obsolete = this.#writes.filter(isObsolete)
    this.#writes = this.#writes.filter((write) => !isObsolete(write))
    for (const { then } of obsolete) then(undefined)
    this.#state = this.#writes.length > 0 ? 'probing' : 'flowing'
    if (this.#writes.length > 0) this.#start(this.#writes[0]!)
  }

  #start(write: Write): void {
    const refusals = this.#refusals
    this.#send(write.request, ({ error, isNoSpace }) => {
      if (refusals !== this.#refusals) return
      if (isNoSpace === true && write.request.op === 'append') {
        this.#refusals++
        this.#state = 'refused'
        return
      }
      this.#writes.splice(this.#writes.indexOf(write), 1)
      if (this.#state === 'probing') {
        this.#state = 'flowing'
        for (const each of this.#writes) this.#start(each)
      }
      write.then(error)
    })
  }
}
