// Decodes the binary encoding of data (see encode.ts).
import { DecodeError, type BytesPort, type Reader } from '@coppice/protocol'
import { isAtom, putOwn, type Atom, type Data } from './data.ts'
import { dateOf } from './dates.ts'
import { TAG } from './encode.ts'
import { nameFrom } from './names.ts'

const MAX_DECODED_DEPTH = 250
const double = new Float64Array(1)
const doubleBytes = new Uint8Array(double.buffer)

/** Throws a DecodeError for malformed input. The result shares no memory with the input. */
export function decodeData(from: Reader, port: BytesPort, level = 0): Data {
  if (level > MAX_DECODED_DEPTH) throw new DecodeError('data nested too deeply')
  switch (from.u8()) {
    case TAG.undefined:
      return undefined
    case TAG.null:
      return null
    case TAG.false:
      return false
    case TAG.true:
      return true
    case TAG.u32:
      return from.u32()
    case TAG.double:
      return decodeDouble(from)
    case TAG.bigint:
      return decodeBigint(decodeText(from, port))
    case TAG.text:
      return decodeText(from, port)
    case TAG.date:
      return dateOf(decodeDouble(from))
    case TAG.bytes:
      return new Uint8Array(from.bytes())
    case TAG.array: {
      const array: Data[] = []
      for (let left = countIn(from); left > 0; left--) array.push(decodeData(from, port, level + 1))
      return array
    }
    case TAG.object: {
      const object: Record<string, Data> = {}
      for (let left = countIn(from); left > 0; left--) {
        const name = decodeName(from, port)
        putOwn(object, name, decodeData(from, port, level + 1))
      }
      return object
    }
    case TAG.map: {
      const map = new Map<Atom, Data>()
      for (let left = countIn(from); left > 0; left--) {
        const key = decodeAtom(from, port)
        map.set(key, decodeData(from, port, level + 1))
      }
      return map
    }
    case TAG.set: {
      const set = new Set<Atom>()
      for (let left = countIn(from); left > 0; left--) set.add(decodeAtom(from, port))
      return set
    }
    default:
      throw new DecodeError('unknown data tag')
  }
}

export function decodeText(from: Reader, port: BytesPort): string {
  const length = from.u32()
  const at = from.skip(length)
  return port.utf8(from.buffer, at, at + length)
}

/** Decodes a command or property name. Short names are interned. */
export function decodeName(from: Reader, port: BytesPort): string {
  const length = from.u32()
  const at = from.skip(length)
  return nameFrom(from.buffer, at, at + length, port)
}

export function decodeAtom(from: Reader, port: BytesPort): Atom {
  const value = decodeData(from, port)
  if (!isAtom(value)) throw new DecodeError('a Map key or Set element is not an atom')
  return value
}

/**
 * Reads the element count of a container. Every element takes at least one byte, so a count above the number of
 * remaining bytes is malformed.
 */
function countIn(from: Reader): number {
  const count = from.u32()
  if (count > from.end - from.at) throw new DecodeError(`${count} elements in ${from.end - from.at} bytes`)
  return count
}

function decodeDouble(from: Reader): number {
  const at = from.skip(8)
  for (let i = 0; i < 8; i++) doubleBytes[i] = from.buffer[at + i]!
  return double[0]!
}

function decodeBigint(text: string): bigint {
  if (!/^-?\d+$/.test(text)) throw new DecodeError('malformed bigint')
  return BigInt(text)
}
