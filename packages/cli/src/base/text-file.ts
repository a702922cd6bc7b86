// Reads text files in the encodings that editors, Windows and spreadsheets use. An error gives the position of the
// problem. Values of keys are bytes and never pass through this module.
import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { ExitError, EXIT } from '@coppice/server/internal/base'

/** The name of a file in messages; "-" is stdin. */
export function fileName(file: string): string {
  return file === '-' ? 'stdin' : file
}

/** The bytes of a file, or of stdin for "-". */
export function readBytes(file: string): Buffer {
  try {
    return readFileSync(file === '-' ? 0 : file)
  } catch (error) {
    throw new ExitError(EXIT.usage, `${fileName(file)} cannot be read: ${(error as Error).message}`)
  }
}

/**
 * The text of a file, or of stdin for "-": UTF-8 or UTF-16, with or without a byte-order mark;
 * lines end with \n.
 */
export function readText(file: string): string {
  return textOfFile(readBytes(file), fileName(file))
}

/** Like `readText`, but returns a binary file byte for byte, so that the caller can name its format. */
export function readKeyFile(file: string): string {
  const bytes = readBytes(file)
  return isUtf8(bytes) || encodingOf(bytes) !== 'utf-8' ? textOfFile(bytes, fileName(file)) : bytes.toString('latin1')
}

/** Decodes the content of a file. `name` identifies the file in errors. */
export function textOfFile(bytes: Uint8Array, name: string): string {
  if (isUtf32(bytes)) throw new ExitError(EXIT.usage, `${name} is UTF-32, or not a text file; save it as UTF-8`)
  const encoding = encodingOf(bytes)
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
    return text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text
  } catch {
    const what = encoding === 'utf-8' ? `not UTF-8: ${strangeByte(bytes)}` : `truncated or damaged (${encoding})`
    throw new ExitError(EXIT.usage, `${name} is ${what}; save it as UTF-8`)
  }
}

/** Like `textOfFile`, for a file of any size. */
export async function* linesOf(
  parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  name: string,
): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined
  let [rest, count] = ['', 0]
  const decode = (part?: Uint8Array): string => {
    try {
      return decoder?.decode(part, { stream: part !== undefined }) ?? ''
    } catch {
      const place = count === 0 ? '' : ` after line ${count}`
      throw new ExitError(
        EXIT.usage,
        `${name} is not valid ${decoder!.encoding.toUpperCase()}${place}; save it as UTF-8`,
      )
    }
  }
  for await (const part of parts) {
    decoder ??= new TextDecoder(encodingOf(part), { fatal: true })
    const lines = decode(part).split('\n')
    lines[0] = rest + lines[0]!
    rest = lines.pop()!
    count += lines.length
    yield* lines
  }
  yield rest + decode()
}

/** Parses JSON that begins on `line` of a file. An error gives the file's `name` and the position of the problem. */
export function parseJsonText(text: string, name: string, line = 1): unknown {
  try {
    return JSON.parse(text)
  } catch (error) {
    if (line > 1) return parseJsonText('\n'.repeat(line - 1) + text, name)
    throw new ExitError(
      EXIT.usage,
      `${name} is not JSON: ${jsonProblem(text) ?? messageWithPlace(error as Error, text)}`,
    )
  }
}

// Detects UTF-32 from the first four bytes. In UTF-32, two bytes of the first character are zero, whether or not that
// character is a byte-order mark.
function isUtf32([a, b, c, d]: Uint8Array): boolean {
  return (a === 0 && b === 0) || (c === 0 && d === 0)
}

// Detects the encoding by the byte-order mark, or by the zero in every second byte of ASCII text in UTF-16.
function encodingOf(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  const [first, second] = bytes
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le'
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be'
  return 'utf-8'
}

/** Describes the first byte that is invalid in UTF-8, with its position. */
function strangeByte(bytes: Uint8Array): string {
  // With `stream`, an incomplete last character is not an error, so the shortest prefix that fails ends with the
  // invalid byte.
  const isText = (end: number): boolean => {
    try {
      new TextDecoder('utf-8', { fatal: true }).decode(bytes.subarray(0, end), { stream: true })
      return true
    } catch {
      return false
    }
  }
  if (isText(bytes.length)) return 'it ends in the middle of a character'
  const good = longestBeginning(bytes.length, isText)
  // The invalid byte may be an earlier one: the first byte of an incomplete character.
  const before = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes.subarray(0, good), { stream: true })
  const byte = bytes[Buffer.byteLength(before)]!
  return `byte 0x${byte.toString(16).toUpperCase()} at ${placeOf(before.replace(/^\ufeff/, ''), before.length)}`
}

/**
 * Finds the length of the longest prefix that `isGood` accepts, by binary search. `isGood` must reject the full length.
 */
function longestBeginning(length: number, isGood: (end: number) => boolean): number {
  let [good, bad] = [0, length]
  while (bad - good > 1) {
    const middle = (good + bad) >> 1
    if (isGood(middle)) good = middle
    else bad = middle
  }
  return good
}

/** The line and column of an offset, both starting at 1. */
function placeOf(text: string, offset: number): string {
  const lines = text.slice(0, offset).split('\n')
  return `line ${lines.length}, column ${lines.at(-1)!.length + 1}`
}

// Matches common mistakes in hand-written JSON. It also matches whole strings, so that comment markers inside a string
// are skipped.
const SUSPICIOUS = /"(?:[^"\\\n]|\\.)*"|"|\/\/|\/\*|#|,(?=\s*[\]}])|(?<=[{[,:]\s*)['‘’“”]/g

/**
 * Describes a common mistake in hand-written JSON, such as a comment or a trailing comma. Returns undefined if it finds
 * none.
 */
export function jsonProblem(text: string): string | undefined {
  for (const { 0: found, index } of text.matchAll(SUSPICIOUS)) {
    const place = placeOf(text, index)
    if (found === '"') return `${place}: a string has no closing quotation mark on its line`
    if (found.startsWith('"')) continue
    if (found === ',') return `${place}: JSON does not allow a comma before a closing bracket; remove the comma`
    if (/['‘’“”]/.test(found)) return `${place}: ${found} is not a valid quotation mark in JSON; use "`
    return `${place}: JSON does not allow comments (${found}); remove the comment`
  }
  return undefined
}

/**
 * Matches Node's JSON errors that quote the input instead of giving a position. Such a message must not be shown,
 * because the input may contain a token.
 */
const QUOTING = /is not valid JSON$/

// Returns the message of a JSON error with a line and column. Some versions of Node report only the offset.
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
