// Reads the value of a write from an argument, a file or stdin.
import { createReadStream, existsSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { MAX_VALUE_BYTES } from '@coppice/protocol'
import { ExitError, EXIT, messageOf } from '@coppice/server/internal/base'
import { bytesText } from '../base/output.ts'
import { fileName } from '../base/text-file.ts'

/** The argument `-` stands for stdin. */
export async function valueOfArgument(argument: string): Promise<Buffer> {
  // consul reads @FILE as the content of that file.
  if (argument.startsWith('@') && existsSync(argument.slice(1)))
    throw new ExitError(
      EXIT.usage,
      'the value begins with @ and names a file; give the value - instead, and send the file or the text to stdin',
    )
  return argument === '-' ? valueOfFile('-') : Buffer.from(argument)
}

/** Reads no more than a value can hold, also from a pipe or a device. */
export async function valueOfFile(file: string): Promise<Buffer> {
  const tooLarge = (size: string): ExitError =>
    new ExitError(EXIT.usage, `${fileName(file)} has ${size} a value can have: ${bytesText(MAX_VALUE_BYTES)}`)
  const parts: Buffer[] = []
  let bytes = 0
  try {
    const { size } = file === '-' ? { size: 0 } : await stat(file)
    if (size > MAX_VALUE_BYTES) throw tooLarge(`${size} bytes, which is more than`)
    for await (const part of (file === '-' ? process.stdin : createReadStream(file)) as AsyncIterable<Buffer>) {
      bytes += part.length
      if (bytes > MAX_VALUE_BYTES) throw tooLarge('more bytes than')
      parts.push(part)
    }
  } catch (error) {
    if (error instanceof ExitError) throw error
    throw new ExitError(EXIT.usage, `${fileName(file)} cannot be read: ${messageOf(error)}`)
  }
  return Buffer.concat(parts)
}
