// The administrative HTTP routes and their replies, for Coppice's servers and its command. This is not a public API.
export { ROUTES, type JsonPath, type ReplyOf, type RoutePath, type RouteRule } from '../admin/routes.js'
export { describeIssues, misfitOf, type Fitting, type ReplySchema } from '../admin/reply-schema.js'
export type { ClusterOverview } from '../admin/cluster-replies.js'
export type { Formats, ReportedEvent, Summary, Vitals } from '../admin/server-replies.js'
export { clusterId as clusterIdReply } from '../admin/server-replies.js'
export { login as loginReply, rights as rightsReply } from '../admin/security-replies.js'
export type { Actor, AuditEntry, DialOutcome, KnownClient } from '../admin/security-replies.js'
export type { SecurityAnswer, TokenFingerprints } from '../admin/security-replies.js'
