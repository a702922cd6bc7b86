// Quotes the arguments of the commands that Coppice prints, so that pasting one runs that command and nothing else.
import { onOneLine } from './terminal.ts'

/** zsh expands a word that begins with `=`, and fish one that begins with `%`. */
const PLAIN = /^[\w@+:,./-][\w@%+=:,./-]*$/

/**
 * Returns `text` as one word for sh, bash, zsh and fish. A text with control characters is written as `$'…'`, which
 * bash and zsh understand, and in which other shells find nothing to run.
 */
export function shellWord(text: string): string {
  if (PLAIN.test(text)) return text
  // In fish, a backslash escapes even between single quotes.
  if (onOneLine(text) === text) return `'${text.replace(/['\\]/g, `'\\$&'`)}'`
  const bytesOf = (char: string): string => Buffer.from(char).toString('hex').replace(/../g, '\\x$&')
  return `$'${text.replace(/[^\w @%+=:,./-]/gu, bytesOf)}'`
}

/** An option with its value. `=` keeps a value that begins with a hyphen from being read as another option. */
export function shellOption(flag: string, value: string): string {
  return `${flag}${value.startsWith('-') ? '=' : ' '}${shellWord(value)}`
}
