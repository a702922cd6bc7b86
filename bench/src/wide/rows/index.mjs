// The rows of the benchmark, by group. A row has these fields:
//
//   name           what one operation is
//   ours           prepares Coppice's side, and returns its operation: `(number, caller) => promise`. The operation may have
//                  a function `reset`, which runs before each run and is not measured.
//   peer           the same for the other side, from a function of peers.mjs
//   callers        the number of concurrent callers; default 1
//   maxOperations  ends a run early
//   isLong         a run is a single operation
//   isLocal        no server of Coppice takes part
//   isNew          the last release lacks the call
import { agenda, keyv, langgraph, unstorage, web } from './adapters.mjs'
import { command } from './command.mjs'
import { locks } from './locks.mjs'
import { machine } from './machine.mjs'
import { mergeable } from './mergeable.mjs'
import { queues } from './queues.mjs'
import { reads } from './reads.mjs'
import { start } from './start.mjs'
import { values } from './values.mjs'
import { writes } from './writes.mjs'

export const GROUPS = {
  values,
  writes,
  locks,
  queues,
  reads,
  keyv,
  unstorage,
  web,
  langgraph,
  agenda,
  machine,
  mergeable,
  start,
  command,
}
