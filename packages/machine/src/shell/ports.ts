// The services of this process that calls to a machine use.
import { createHash } from 'node:crypto'
import type { ClerkLike } from '@coppice/clerk/core'
import { holdProcess, nodeBytes } from '@coppice/runtime'
import type { Caller, CallPorts } from '../client/call-ports.ts'
import { localTimeZone } from './time-zones.ts'

const THIS_PROCESS: Caller = { wallMs: Date.now, timeZone: localTimeZone, hold: holdProcess }

const digest = (text: string): string => createHash('sha256').update(text).digest().toString('base64', 0, 12)

export const portsOf = (clerk: ClerkLike, caller = THIS_PROCESS): CallPorts => ({
  clerk,
  bytes: nodeBytes,
  digest,
  ...caller,
})
