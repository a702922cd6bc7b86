// The event loop of this process, as the port through which a driver uses it.
import type { EventLoop } from '@coppice/protocol/internal/helpers'
import { beatEarly } from '../../network/link/heartbeat.js'
import { setIdle } from './housekeeping.js'
import { joinPulse, leavePulse } from './pulse.js'
import { afterSending } from './turn.js'

/** @internal */
export const systemLoop: EventLoop = { afterSending, joinPulse, leavePulse, setIdle, onIdleTurn: beatEarly }
