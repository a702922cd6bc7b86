// The text field in which a value is read and edited. It shows the stored text as it is, and checks JSON and bytes.
import { byId, enable, onClick, report } from '../base/dom.ts'
import { bestFormat, indented, isText, parse, problemOf, render, type Format } from '../base/value-text.ts'

/** The state of the editor for one key. */
export interface Draft {
  /** The value before any edit, in hexadecimal. */
  readonly stored: string
  readonly isWritable: boolean
  /** The bytes from which `text` was rendered. They differ from `stored` if an edit was made in another format. */
  base: string
  text: string
  format: Format
  /** Whether the viewer has chosen the format. */
  isChosen: boolean
  isEdited: boolean
}

export function draftOf(stored: string, isWritable: boolean, previous?: Draft): Draft {
  const isChosen = previous?.isChosen === true
  const format = isChosen ? previous.format : bestFormat(stored)
  return { stored, isWritable, base: stored, text: render(stored, format), format, isChosen, isEdited: false }
}

export class ValueEditor {
  readonly #field = byId<HTMLTextAreaElement>('key-value')
  readonly #formats = byId<HTMLSelectElement>('key-format')
  readonly #indent = onClick('key-indent', () => this.#edit(indented(this.#draft.text)))
  readonly #onChange: () => void
  #draft = draftOf('', false)
  #problem: string | undefined

  constructor(onChange: () => void) {
    this.#onChange = onChange
    this.#field.addEventListener('input', () => this.#edit(this.#field.value))
    this.#formats.addEventListener('change', () => this.#convert(this.#formats.value as Format))
  }

  get isValid(): boolean {
    return this.#problem === undefined
  }

  /** The bytes to store, in hexadecimal. */
  get value(): string {
    const { isEdited, stored, text, format, base } = this.#draft
    return isEdited ? parse(text, format, base) : stored
  }

  show(draft: Draft): void {
    this.#draft = draft
    const { text, format, base, isWritable } = draft
    const isLossy = format !== 'bytes' && !isText(base)
    if (this.#field.value !== text) this.#field.value = text
    this.#field.readOnly = !isWritable || isLossy
    this.#formats.value = format
    this.#problem = problemOf(text, format)
    this.#field.ariaInvalid = String(!this.isValid)
    this.#indent.hidden = format !== 'json'
    enable(this.#indent, this.isValid)
    const note = isLossy && isWritable ? 'Not UTF-8: editable as bytes only' : format === 'json' ? '✓ Valid JSON' : ''
    report(byId('key-check'), this.isValid ? note : new Error(this.#problem))
    this.#onChange()
  }

  #edit(text: string): void {
    const draft = this.#draft
    draft.text = text
    draft.isEdited = !this.#field.readOnly && (draft.base !== draft.stored || text !== render(draft.base, draft.format))
    // A new value is checked as soon as it begins like JSON.
    if (draft.stored === '' && !draft.isChosen)
      draft.format = /^\s*(\{\s*["}]|\[\s*["{[\d\]])/.test(text) ? 'json' : 'text'
    this.show(draft)
  }

  /** An edit must survive the change of format, so edited bytes that are not text stay bytes. */
  #convert(format: Format): void {
    const draft = this.#draft
    const base = this.value
    if (draft.format !== 'bytes' || !draft.isEdited || (this.isValid && isText(base)))
      Object.assign(draft, { base, format, text: render(base, format), isChosen: true })
    this.show(draft)
  }
}
