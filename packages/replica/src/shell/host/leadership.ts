// Runs the state machine's background work for as long as this replica is the primary.
import type { EventName } from '@coppice/protocol'
import type { Leading, MakeMachine } from '../options.ts'

export class Leadership {
  readonly #begin: MakeMachine['whileLeading']
  readonly #where: Leading
  #end: (() => Promise<void>) | undefined

  constructor({ whileLeading }: MakeMachine, where: Leading) {
    this.#begin = whileLeading
    this.#where = where
  }

  onEvent(name: EventName): void {
    if (name !== 'primaryClaimed' && name !== 'sealed') return
    this.end().catch((error: unknown) => this.#where.warn(String(error)))
    if (name === 'primaryClaimed') this.#end = this.#begin?.(this.#where)
  }

  async end(): Promise<void> {
    const end = this.#end
    this.#end = undefined
    await end?.()
  }
}
