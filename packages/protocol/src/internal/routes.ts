// The administrative HTTP routes and their replies, for Coppice's servers and its command. This is not a public API.
export { ROUTES, type JsonPath, type ReplyOf, type RoutePath, type RouteRule } from '../admin/routes.ts'
export { describeIssues, misfitOf, type Fitting, type ReplySchema } from '../admin/reply-schema.ts'
export type { ClusterOverview } from '../admin/cluster-replies.ts'
export type { Formats, ReportedEvent, Summary, Vitals } from '../admin/server-replies.ts'
export { clusterId as clusterIdReply } from '../admin/server-replies.ts'
export { login as loginReply, rights as rightsReply } from '../admin/security-replies.ts'
export type { Actor, AuditEntry, DialOutcome, KnownClient } from '../admin/security-replies.ts'
export type { SecurityAnswer, TokenFingerprints } from '../admin/security-replies.ts'
