// The event loop of this process, as the port through which a driver uses it.
import type { EventLoop } from '@coppice/protocol/internal/helpers'
import { beatEarly } from '../../network/link/heartbeat.ts'
import { setIdle } from './housekeeping.ts'
import { joinPulse, leavePulse } from './pulse.ts'
import { afterSending } from './turn.ts'

export const systemLoop: EventLoop = { afterSending, joinPulse, leavePulse, setIdle, onIdleTurn: beatEarly }
