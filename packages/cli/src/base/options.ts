// Parsers of option values. The error for an invalid value names the option.
import {
  isName,
  MAX_ZONE_CHARS,
  parseDuration,
  parseHostPort,
  positiveDuration,
  textOfHostPort,
} from '@coppice/protocol'
import type { ClusterSize } from '@coppice/protocol'
import { CLUSTER_SIZES } from '@coppice/protocol/internal/helpers'
import { InvalidArgumentError } from 'commander'

/** Returns a parser of integers that are at least `least`. */
export function countOption(least: number): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (/^\d+$/.test(text) && value >= least && Number.isSafeInteger(value)) return value
    throw new InvalidArgumentError(`The value must be an integer of at least ${least}.`)
  }
}

/** Returns the problem of a duration that is a bare number other than zero. Other tools read such a number as seconds. */
export function unitAdvice(duration: string | number): string | undefined {
  const text = String(duration).trim()
  const isBare = /^\d+(\.\d+)?$/.test(text) && Number(text) > 0
  return isBare ? `needs a unit: write ${text}s for seconds, or ${text}ms for milliseconds` : undefined
}

/** Parses a duration into milliseconds. */
export function durationOption(text: string): number {
  const ms = positiveDuration(text)
  const advice = unitAdvice(text)
  if (advice !== undefined) throw new InvalidArgumentError(`The value ${advice}.`)
  if (ms !== undefined) return ms
  const problem = parseDuration(text) === 0 ? 'above zero' : 'such as 500ms, 10s or 2m'
  throw new InvalidArgumentError(`The value must be a duration ${problem}.`)
}

/** Parses a time to wait, which may be zero, into milliseconds. */
export function delayOption(text: string): number {
  return parseDuration(text) === 0 ? 0 : durationOption(text)
}

/** Parses an option that takes a list and may be repeated. */
export function namesOption(text: string, before: readonly string[] = []): string[] {
  return [...before, ...text.split(',').map((name) => name.trim())]
}

/** Parses a server id. Peers reject connections from a server with an invalid id, which would then wait forever. */
export function idOption(text: string): string {
  if (isName(text)) return text
  throw new InvalidArgumentError(`"${text}" must be 1–64 characters from a–z 0–9 . _ -`)
}

/** Parses a comma-separated list of ID=HOST:PORT. */
export function namedAddresses(text: string): { id: string; address: string }[] {
  return text.split(',').map(namedAddress)
}

/** Parses ID=HOST:PORT. */
export function namedAddress(text: string): { id: string; address: string } {
  const at = text.indexOf('=')
  const address = addressIn(text.slice(at + 1))
  if (at < 1 || address === undefined) throw new InvalidArgumentError(`"${text}" is not ID=HOST:PORT.`)
  return { id: idOption(text.slice(0, at).trim()), address }
}

export const AFFINITY_MODES = ['off', 'auto'] as const
export type AffinityMode = (typeof AFFINITY_MODES)[number]

/** Parses the affinity mode, which determines whether the primary follows its writers. */
export function affinityOption(text: string): AffinityMode {
  const mode = AFFINITY_MODES.find((each) => each === text)
  if (mode !== undefined) return mode
  throw new InvalidArgumentError(`The value must be ${AFFINITY_MODES.join(' or ')}.`)
}

/** Parses a comma-separated list of zone names. */
export function zonesOption(text: string): string[] {
  return text.split(',').map((part) => {
    const zone = part.trim()
    if (zone !== '' && zone.length <= MAX_ZONE_CHARS) return zone
    throw new InvalidArgumentError(`"${part}" is not a name of 1 to ${MAX_ZONE_CHARS} characters.`)
  })
}

/** Parses a comma-separated list of HOST:PORT or ID=HOST:PORT. */
export function someAddresses(text: string): string[] {
  return text.split(',').map((entry) => {
    const nameEnd = entry.indexOf('=') + 1
    const address = addressIn(entry.slice(nameEnd))
    if (address === undefined) throw new InvalidArgumentError(`"${entry}" is neither HOST:PORT nor ID=HOST:PORT.`)
    return entry.slice(0, nameEnd).trim() + address
  })
}

export function addressOption(text: string): string {
  const address = addressIn(text)
  if (address !== undefined) return address
  throw new InvalidArgumentError(`"${text}" is not HOST:PORT.`)
}

/** Normalizes HOST:PORT, and adds missing brackets to an IPv6 address. Returns undefined for an invalid address. */
export function addressIn(text: string): string | undefined {
  const at = parseHostPort(text.trim())
  return at === undefined ? undefined : textOfHostPort(at)
}

export function sizeOption(text: string): ClusterSize {
  const size = CLUSTER_SIZES.find((each) => String(each) === text.trim())
  if (size !== undefined) return size
  throw new InvalidArgumentError('The size is 1, 3, 5 or 7. An even number survives no more failures than one less.')
}

/** The flag of every command that brings back saved keys. */
export const KEEP_EXPIRED = [
  '--keep-expired',
  'ignore the time since the data was saved: keys get the ttl that they had left then',
] as const
