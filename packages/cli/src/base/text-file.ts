// Files that people write: read as editors, Windows and spreadsheets save them, or refused with the
// place of what is wrong. Values of keys are bytes and never come through here.
import { readFileSync } from 'node:fs'
import { CliError, EXIT } from '@coppice/server/internal/base'

/** What a file is called in messages; "-" is stdin. */
export function fileName(file: string): string {
  return file === '-' ? 'stdin' : file
}

/** The bytes of a file, or of stdin for "-". */
export function readBytes(file: string): Buffer {
  try {
    return readFileSync(file === '-' ? 0 : file)
  } catch (error) {
    throw new CliError(EXIT.usage, `${fileName(file)} cannot be read: ${(error as Error).message}`)
  }
}

/**
 * The text of a file, or of stdin for "-": UTF-8 or UTF-16, with or without a byte-order mark;
 * lines end with \n.
 */
export function readText(file: string): string {
  return textOfFile(readBytes(file), fileName(file))
}

/** `name`: of the file, for the error. */
export function textOfFile(bytes: Uint8Array, name: string): string {
  if (isUtf32(bytes)) throw new CliError(EXIT.usage, `${name} is UTF-32, or no text at all; save it as UTF-8`)
  const encoding = encodingOf(bytes)
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
    return text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text
  } catch {
    const what = encoding === 'utf-8' ? `not UTF-8: ${strangeByte(bytes)}` : `cut off or damaged (${encoding})`
    throw new CliError(EXIT.usage, `${name} is ${what}; save it as UTF-8`)
  }
}

/** The JSON value of a text. `name`: of the file, for the error, which says where it is wrong. */
export function parseJsonText(text: string, name: string): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    throw new CliError(
      EXIT.usage,
      `${name} is not JSON: ${jsonProblem(text) ?? messageWithPlace(error as Error, text)}`,
    )
  }
}

// Half of its first character is zeros, be that a mark or not.
function isUtf32([a, b, c, d]: Uint8Array): boolean {
  return (a === 0 && b === 0) || (c === 0 && d === 0)
}

// By its mark; or by the zeros that UTF-16 has in every second byte of what is mostly ASCII.
function encodingOf(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const [first, second] = bytes
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le'
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be'
  return 'utf-8'
}

/** The first byte that no UTF-8 text has there, with its place. */
function strangeByte(bytes: Uint8Array): string {
  // With `stream` the beginning of a character at the end is no mistake yet, so the first prefix
  // that fails ends with the strange byte.
  const isText = (end: number): boolean => {
    try {
      new TextDecoder('utf-8', { fatal: true }).decode(bytes.subarray(0, end), { stream: true })
      return true
    } catch {
      return false
    }
  }
  if (isText(bytes.length)) return 'it ends within a character'
  const good = longestBeginning(bytes.length, isText)
  // What is strange may be the byte before: the first one of a character that does not go on.
  const before = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes.subarray(0, good), { stream: true })
  const byte = bytes[Buffer.byteLength(before)]!
  return `byte 0x${byte.toString(16).toUpperCase()} at ${placeOf(before.replace(/^\ufeff/, ''), before.length)}`
}

/** How long the beginning is that `isGood` still takes, of something that it does not take whole. */
function longestBeginning(length: number, isGood: (end: number) => boolean): number {
  let [good, bad] = [0, length]
  while (bad - good > 1) {
    const middle = (good + bad) >> 1
    if (isGood(middle)) good = middle
    else bad = middle
  }
  return good
}

/** Line and column of an offset, from 1. */
function placeOf(text: string, offset: number): string {
  const lines = text.slice(0, offset).split('\n')
  return `line ${lines.length}, column ${lines.at(-1)!.length + 1}`
}

// Strings are passed over, so that what looks like a comment inside one is none.
const SUSPICIOUS = /"(?:[^"\\\n]|\\.)*"|"|\/\/|\/\*|#|,(?=\s*[\]}])|(?<=[{[,:]\s*)['‘’“”]/g

/** What people write who know JSON from elsewhere; undefined: it is something else. */
export function jsonProblem(text: string): string | undefined {
  for (const { 0: found, index } of text.matchAll(SUSPICIOUS)) {
    const place = placeOf(text, index)
    if (found === '"') return `${place}: a string that does not end on its line`
    if (found.startsWith('"')) continue
    if (found === ',') return `${place}: a comma before a closing bracket; remove it`
    if (/['‘’“”]/.test(found)) return `${place}: ${found} is no quotation mark of JSON; write "`
    return `${place}: a comment (${found}); JSON has none, remove it`
  }
  return undefined
}

/** Messages of Node that name no place and quote the text instead, which may hold a token. */
const QUOTING = /is not valid JSON$/

// Some versions of Node say the offset alone.
function messageWithPlace({ message }: Error, text: string): string {
  const offset = /at position (\d+)/.exec(message)?.[1]
  if (!QUOTING.test(message)) return offset === undefined ? message : `${placeOf(text, Number(offset))}: ${message}`
  const at = longestBeginning(text.length, (end) => {
    try {
      JSON.parse(text.slice(0, end))
      return true
    } catch (error) {
      return !QUOTING.test((error as Error).message)
    }
  })
  return `${placeOf(text, at)}: ${JSON.stringify(text[at])} is not expected there`
}
