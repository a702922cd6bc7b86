// Checks I15: the config servers keep the promises of Paxos (PROTOCOL 1). The oracle compares each message
// that a store sends with what that store has on disk, and with what it has sent before.
import { compareBallots, type RecoveredRegister, type RegisterWrite } from '@coppice/configsvc'
import { DEFAULT_GROUP, type Accepted, type Ballot, type Message, type StoreId } from '@coppice/protocol'
import { check } from '../kernel/violation.ts'

type Position = Pick<Accepted, 'ballot' | 'version'>

export class Acceptors {
  /**
   * For each config server's store, the highest ballot that the server has promised, accepted or confirmed in a reply.
   */
  readonly #supported = new Map<StoreId, Ballot>()
  /** The stores that have durably promised each ballot. */
  readonly #promisers = new Map<string, Set<StoreId>>()
  /** Ballots in which a value of `main` has been proposed. */
  readonly #begun = new Set<string>()

  /** `write` is about to become durable on `disk`. */
  written(disk: RecoveredRegister, write: RegisterWrite): void {
    const { storeId, promised } = disk
    const { ballot } = write.kind === 'promised' ? write : write.accepted
    check(compareBallots(ballot, promised) >= 0, 'I15', () => {
      return `${storeId} has ${write.kind} ballot ${nameOf(ballot)} after it promised ${nameOf(promised)}`
    })
    if (write.kind === 'promised') {
      const promisers = this.#promisers.get(nameOf(ballot)) ?? new Set()
      this.#promisers.set(nameOf(ballot), promisers.add(storeId))
      return
    }
    const held = heldIn(disk, write.group)
    check(held === undefined || compare(write.accepted, held) >= 0, 'I15', () => {
      return `${storeId} replaces version ${held!.version} with the older version ${write.accepted.version}`
    })
  }

  /** The server with this `disk` sends `message`. */
  sent(disk: RecoveredRegister, message: Message): void {
    switch (message.kind) {
      case 'prepare':
        return this.#checkDurable(disk, message)
      case 'promise':
      case 'confirmed':
        return this.#supports(disk, message)
      case 'accepted': {
        const held = heldIn(disk, message.group)
        check(held !== undefined && compare(held, message) >= 0, 'I15', () => {
          return `${disk.storeId} acknowledges version ${message.version}, which is not on its disk`
        })
        return this.#supports(disk, message)
      }
      case 'propose':
        if (message.value.group === DEFAULT_GROUP) this.#checkElected(message.ballot, message.value.configServers)
    }
  }

  #checkDurable({ storeId, promised }: RecoveredRegister, { kind, ballot }: { kind: string; ballot: Ballot }): void {
    check(compareBallots(promised, ballot) >= 0, 'I15', () => {
      return `${storeId} sends ${kind} for ballot ${nameOf(ballot)} before its promise is durable`
    })
  }

  #supports(disk: RecoveredRegister, message: { kind: string; ballot: Ballot }): void {
    this.#checkDurable(disk, message)
    const before = this.#supported.get(disk.storeId)
    check(before === undefined || compareBallots(message.ballot, before) >= 0, 'I15', () => {
      return `${disk.storeId} sends ${message.kind} for ballot ${nameOf(message.ballot)} after it supported ${nameOf(before!)}`
    })
    this.#supported.set(disk.storeId, message.ballot)
  }

  /**
   * Checks that the leader of a ballot was properly elected. The ballot's first proposal lists the voting config
   * servers, and a majority of them must have promised the ballot.
   */
  #checkElected(ballot: Ballot, voters: readonly { readonly storeId: StoreId }[]): void {
    const name = nameOf(ballot)
    if (this.#begun.has(name)) return
    this.#begun.add(name)
    const votes = voters.filter(({ storeId }) => this.#promisers.get(name)?.has(storeId) === true).length
    check(2 * votes > voters.length, 'I15', () => `ballot ${name} leads with ${votes} of ${voters.length} promises`)
  }
}

function heldIn({ accepted }: RecoveredRegister, group: string): Accepted | undefined {
  return accepted.find(({ value }) => value.group === group)
}

function compare(a: Position, b: Position): number {
  return compareBallots(a.ballot, b.ballot) || a.version - b.version
}

function nameOf({ round, node }: Ballot): string {
  return `${round}/${node}`
}
