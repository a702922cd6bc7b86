// The upper layer of a replica's core: the parts that handle inputs, and which of them uses which. A new part is added
// here, and the scheduler then calls whichever hooks it has.
import { Questions } from './access/questions.ts'
import { TokenRequests } from './access/token-requests.ts'
import { TokenRevalidator } from './access/token-revalidator.ts'
import { Inbox } from './inbox/inbox.ts'
import { Announcement } from './epochs/announcement.ts'
import { Drain } from './epochs/drain.ts'
import { Install } from './epochs/install.ts'
import { Learning } from './epochs/learn.ts'
import { Leaving } from './epochs/leaving.ts'
import { Membership } from './epochs/membership.ts'
import { Sealing } from './epochs/seal.ts'
import { Standby } from './epochs/standby.ts'
import { SearchingClerks } from './epochs/searching-clerks.ts'
import { Backfill } from './history/backfill.ts'
import { BlockFetcher } from './history/block-fetcher.ts'
import { JournalUpkeep } from './history/upkeep.ts'
import { Lease } from './lease.ts'
import { OpenRecord } from '../storage/log/open-record.ts'
import { Quiescence } from './quiescence.ts'
import { AttachedClerks } from './quiet-clerks/attached.ts'
import { Forwarder } from './quiet-clerks/forwarder.ts'
import { RemoteClerks } from './quiet-clerks/remote.ts'
import { Reads } from './reads/reads.ts'
import { Reporter } from './health/report.ts'
import type { Services } from '../services/services.ts'
import { SpaceAlarms } from './health/space-alarms.ts'
import { StatusLease } from './health/status-lease.ts'
import { Timing } from './health/timing.ts'
import { CopyPace } from './transfer/copy-pace.ts'
import { Fetch } from './transfer/fetch.ts'
import { Followers } from './transfer/followers.ts'
import { Snapshots } from './snapshots/snapshots.ts'
import { TransferSource } from './transfer/source.ts'
import { ValueConversion } from './values/conversion.ts'
import { Scrub } from './scrub/scrub.ts'
import { ValueSource } from './values/value-source.ts'
import { ValueWaits } from './values/value-waits.ts'
import { Watches } from './watches/watches.ts'
import { Backup } from './writes/backup.ts'
import { ClerkUpkeep } from './writes/clerk-upkeep.ts'
import { PendingReplies } from './writes/pending-replies.ts'
import { Primary } from './writes/primary.ts'
import { Proposer } from './writes/proposer.ts'
import { Replication } from './writes/replication.ts'
import { SharedAcks } from './writes/shared-acks.ts'
import { SharedRenewals } from './writes/shared-renewals.ts'
import { StateHash } from './writes/state-hash.ts'
import { VersionSwitch } from './writes/version-switch.ts'
import { WritesByZone } from './writes/writes-by-zone.ts'

export type Parts = Readonly<ReturnType<typeof createParts>>

/** Creates and registers the parts. */
export function createParts(s: Services) {
  const open = new OpenRecord(s.bytes)
  const lease = new Lease(s)
  const acks: SharedAcks = new SharedAcks(s, (time) => reads.replies.waitedAt >= time || watches.size > 0)
  const replication = new Replication(s, open, acks)
  const pending = new PendingReplies(s)
  const writes = new WritesByZone(s)
  const proposer = new Proposer(s, open, replication, pending, lease)
  const primary = new Primary(s, proposer, replication, pending, writes)
  const hash = new StateHash(s, replication)
  const backup = new Backup(s, hash, acks)
  const reads: Reads = new Reads(s, lease, proposer, (...held) => inbox.hold(...held))
  const inbox = new Inbox(s, proposer, primary, reads)
  const snapshots = new Snapshots(s, replication)
  const sealing = new Sealing(s, replication, backup, reads, lease, snapshots)
  const questions = new Questions(s, lease, reads.ping)
  const searching = new SearchingClerks(s, questions)
  const membership = new Membership(s, primary, backup, lease, sealing, pending, searching)
  const fetch = new Fetch(s, snapshots)
  const install = new Install(s, fetch, sealing, membership, backup, lease)
  const timing = new Timing(s, replication, backup)
  const reporter = new Reporter(s, lease, replication, writes, timing)
  const statusLease = new StatusLease(s, lease, reporter)
  const upkeep = new ClerkUpkeep(s, proposer)
  const versionSwitch = new VersionSwitch(s, proposer)
  const watches = new Watches(s, lease, reporter, reads.ping, s.options.maxFeeds)
  const blocks = new BlockFetcher(s)
  const backfill = new Backfill(s, blocks)
  const copyPace = new CopyPace(s)
  const drain = new Drain(s, inbox, replication, sealing)
  const tokenRevalidator = new TokenRevalidator(s, reads.replies, watches, questions)
  const leaving = new Leaving(s, reporter)
  const attached = new AttachedClerks(s, questions, leaving)
  const forwarder = new Forwarder(s, attached)
  const learning = new Learning(s, fetch, membership, install)
  const followers = new Followers(s, reporter)
  // The hooks of the parts are called in this order.
  const parts = {
    renewals: new SharedRenewals(
      s,
      () => proposer.mayPropose,
      (connection, message) => inbox.onWrite(connection, message),
    ),
    drain,
    pending,
    ping: reads.ping,
    readReplies: reads.replies,
    reporter,
    tokens: new TokenRequests(s, proposer, versionSwitch, questions),
    questions,
    tokenRevalidator,
    leaving,
    // A clerk is told where to go before its watches end.
    attached,
    forwarder,
    forwardedRenewals: forwarder.renewals,
    remoteClerks: new RemoteClerks(s, inbox, tokenRevalidator),
    watches,
    otherMembers: questions.members,
    replication,
    fetch,
    upkeep,
    versionSwitch,
    trouble: primary.trouble,
    machineTime: primary.machineTime,
    quiescence: new Quiescence(s, replication, watches, reporter, statusLease),
    statusLease,
    snapshots,
    inbox,
    primary,
    writes,
    lease,
    hash,
    backup,
    acks,
    sealing,
    membership,
    searching,
    install,
    learning,
    standby: new Standby(s, fetch, learning, install),
    followers,
    announcement: new Announcement(s, membership, upkeep, questions),
    source: new TransferSource(s, copyPace, blocks, followers),
    copyPace,
    timing,
    alarms: new SpaceAlarms(s),
    conversion: new ValueConversion(s, snapshots),
    scrub: new Scrub(s, blocks, snapshots, backfill),
    valueSource: new ValueSource(s),
    valueWaits: new ValueWaits(s, blocks, primary.ahead),
    backfill,
    blocks,
    // The journal is last, because any other part may make a request of it.
    journal: new JournalUpkeep(s),
  }
  s.scheduler.register(Object.values(parts))
  return parts
}
