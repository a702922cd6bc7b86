// Reads text files: UTF-8, or UTF-16 with its byte-order mark. An error gives the position of the problem. Values of
// keys are bytes and never pass through this module.
import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { offsetOfJsonError, readJson } from '@coppice/mergeable/internal/helpers'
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

/** The text of a file, or of stdin for "-". Its lines end with \n. */
export function readText(file: string, name = fileName(file)): string {
  return textOfFile(readBytes(file), name)
}

/** Like `readText`, but returns a binary file byte for byte, so that the caller can name its format. */
export function readKeyFile(file: string): string {
  const bytes = readBytes(file)
  return isUtf8(bytes) || encodingOf(bytes) !== 'utf-8' ? textOfFile(bytes, fileName(file)) : bytes.toString('latin1')
}

/** Decodes the content of a file. `name` identifies the file in errors. */
export function textOfFile(bytes: Uint8Array, name: string): string {
  const decoder = new FileDecoder(name)
  return (decoder.decode(bytes) + decoder.decode()).replace(/\r\n?/g, '\n')
}

/** Yields the lines of a file of any size in batches, and refuses one above `maxChars`. A line may end with a carriage return. */
export async function* linesOf(
  parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  name: string,
  maxChars: number,
): AsyncGenerator<string[]> {
  const decoder = new FileDecoder(name)
  let [rest, number] = ['', 1]
  for await (const part of parts) {
    const lines = decoder.decode(part).split('\n')
    lines[0] = rest + lines[0]!
    if (lines[0].length > maxChars)
      throw new ExitError(EXIT.usage, `${name}, line ${number}: a line has at most ${maxChars} characters`)
    rest = lines.pop()!
    number += lines.length
    yield lines
  }
  yield [rest + decoder.decode()]
}

function encodingOf([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8'
}

class FileDecoder {
  readonly #name: string
  #decoder: InstanceType<typeof TextDecoder> | undefined
  /** The line on which the next part begins. */
  #line = 1

  constructor(name: string) {
    this.#name = name
  }

  /** Call it once more without a part at the end of the file. */
  decode(part?: Uint8Array): string {
    if (part !== undefined) this.#decoder ??= new TextDecoder(encodingOf(part), { fatal: true })
    let text: string
    try {
      text = this.#decoder?.decode(part, { stream: part !== undefined }) ?? ''
    } catch {
      // A part may begin in the middle of a character.
      const lenient = new TextDecoder(this.#decoder!.encoding).decode(part)
      throw this.#refusal(lenient, lenient.search(/(?<!^\ufffd*)\ufffd/))
    }
    // Text has no zero, but UTF-32 and UTF-16 without a mark do.
    if (text.includes('\0')) throw this.#refusal(text, text.indexOf('\0'))
    this.#line += text.split('\n').length - 1
    return text
  }

  #refusal(text: string, offset: number): ExitError {
    const line = this.#line + text.slice(0, Math.max(0, offset)).split('\n').length - 1
    return new ExitError(EXIT.usage, `${this.#name} is not UTF-8 on line ${line}; save it as UTF-8`)
  }
}

/** Parses JSON that begins on `line` of a file. An error gives the file's `name` and the position of the problem. */
export function parseJsonText(text: string, name: string, line = 1): unknown {
  try {
    return readJson(text)
  } catch (error) {
    // The parser's own message may quote a token.
    const problem = jsonProblem(text, line)
    throw problem === undefined ? error : new ExitError(EXIT.usage, `${name} is not JSON: ${problem}`)
  }
}

/** Says where a text that begins on `line` stops being JSON. Returns undefined if it is JSON. */
export function jsonProblem(text: string, line = 1): string | undefined {
  const offset = offsetOfJsonError(text)
  if (offset === undefined) return undefined
  const lines = text.slice(0, offset).split('\n')
  const problem =
    offset < text.length ? `${JSON.stringify(text[offset])} is not expected there` : 'the text ends too early'
  return `line ${line + lines.length - 1}, column ${lines.at(-1)!.length + 1}: ${problem}`
}
