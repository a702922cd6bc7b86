// The descriptions of events and problems that the CLI and the dashboard share. This entry point is pure and loads no
// server code.
export type { Actor, AuditEntry } from './audit/audit-entry.js'
export type { KnownClient, KnownClients } from './audit/client-registry.js'
export type { TokenFingerprints } from './routes/audit.js'
export { describeEvent, type LoggedEvent, type Happened } from './events/event-messages.js'
export { availabilityOf, findingsOf, problemsOf } from './findings/index.js'
export { restartBlockersOf } from './findings/restart-blockers.js'
export { describeFinding, type Finding } from './findings/finding.js'
export { minReplicasOf } from './findings/group-health.js'
export type {
  Diagnosis,
  InspectedServer,
  InspectedCluster,
  Looked,
  LookedAt,
  Vitals,
  ReplicaVitals,
} from './findings/inspection.js'
export type { ServerSummary, Seen, StartedBy } from './findings/server-summary.js'
export { historyFindings } from './findings/history.js'
