// The status that a server returns when the caller's token cannot be checked (PROTOCOL 10).
import type { ProcessStatus } from '../messages/control.ts'
import { NEWEST_PROTOCOL } from '../cluster/limits.ts'
import { DEFAULT_GROUP } from '../cluster/ids.ts'

/** A status whose fields are all empty. A server that has no log also builds its own status from this object. */
export const NO_STATUS: ProcessStatus = {
  id: '',
  group: DEFAULT_GROUP,
  role: 'configsvc',
  pid: 0,
  uptimeMs: 0,
  address: '',
  epoch: 0,
  nextIndex: 0,
  commitIndex: 0,
  durableIndex: 0,
  lease: 'none',
  sealedFor: 0,
  base: 0,
  logBytes: 0,
  fullBytes: 0,
  note: 'no member of the group can validate the token at the moment; try again',
  version: '',
  protocol: NEWEST_PROTOCOL,
}
