// The buttons that turn the pages of a list.
import { button, enable, make, say } from './dom.ts'

export class Pager {
  readonly element: HTMLElement
  readonly #previous = button('Previous', () => this.back())
  readonly #next = button('Next', () => this.#turnTo([...this.#cursors, this.#nextCursor!]))
  readonly #number = make('span', { class: 'hint' })
  readonly #onTurn: () => void
  /** The cursor of each page after the first, up to the one that is shown. */
  #cursors: string[] = []
  #nextCursor: string | undefined

  constructor(onTurn: () => void) {
    this.#onTurn = onTurn
    this.element = make('p', { class: 'controls pages', hidden: '' }, this.#previous, this.#next, this.#number)
  }

  /** The cursor of the page to show, which is empty for the first. */
  get cursor(): string {
    return this.#cursors.at(-1) ?? ''
  }

  /** Call it when the page has been loaded. The last page has no `nextCursor`. */
  show(nextCursor: string | undefined): void {
    this.#nextCursor = nextCursor
    enable(this.#previous, this.#cursors.length > 0)
    enable(this.#next, nextCursor !== undefined)
    this.element.hidden = this.#cursors.length === 0 && nextCursor === undefined
    say(this.#number, `Page ${this.#cursors.length + 1}`)
  }

  reset(): void {
    this.#cursors = []
    this.show(undefined)
  }

  back(): void {
    this.#turnTo(this.#cursors.slice(0, -1))
  }

  #turnTo(cursors: string[]): void {
    this.#cursors = cursors
    enable(this.#previous, cursors.length > 0)
    enable(this.#next, false)
    this.#onTurn()
  }
}
