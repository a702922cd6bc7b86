// Sequences that have found a fault or that catch a mutant. CI runs them all.

/** @internal Sequences of events by name. A mutant may give such a name as its `scenario`. */
export const NAMED_SEQUENCES: Readonly<Record<string, string>> = {
  'first-two-return-after-a-shutdown': 'stop1 stop2 stop3 start1+ start2',
  'first-and-last-return-after-a-shutdown': 'stop1 stop2 stop3 start1+ start3',
  'last-two-return-after-a-shutdown': 'stop1 stop2 stop3 start2+ start3',
  'member-is-ahead-of-a-rolled-back-register': 'primary=2 crash2 stop1 crash3 rollback3 move2',
  'evicted-host-completes-the-majority': 'crash3 crash1+ crash2 start2+ start3',
  'two-hosts-return-at-new-addresses': 'crash1+ crash2+ crash3 move1+ move2+ start3',
  'moved-host-completes-the-majority': 'crash1+ crash2 move1',
  'primary-returns-to-two-older-disks': 'crash1+ crash2+ crash3 rollback2+ rollback3 start1',
  'backup-returns-to-two-older-disks': 'crash1+ crash2+ crash3 rollback1+ rollback2 start3',
  'older-disk-returns-with-two-intact-ones': 'crash1+ crash2+ crash3 rollback1+ start2+ start3',
  'stopped-host-returns': 'stop3 start3',
  'two-older-disks-offer-a-snapshot': 'snapshotBytes=200 crash1+ crash2+ crash3 rollback2+ rollback3 start1',
  'three-of-five-return-after-a-shutdown': 'hosts=5 members=5 stop1 stop2 stop3 stop4 stop5 start1+ start2+ start3',
  'two-of-five-move-and-meet-at-a-third': 'hosts=5 members=5 crash1+ crash2+ crash4+ crash5 move1+ move2',
  'second-mover-knows-only-a-follower': 'crash1+ crash2+ crash3 move1+ start3 move2 crash3',
  'spare-takes-over-in-two-groups': 'hosts=4 groups=2 stall2 crash1 move1 stop3',
  'last-host-of-a-renumbering-returns': 'stop2 move2 stop3 move3 stop1 move1 crash2',
  'script-renumbers-all-hosts': 'hosts=4 renumberAll crash2',
  'full-host-returns-to-a-full-cluster': 'fillAll stop1 start1 stop2',
  'full-host-completes-the-majority': 'fill1 crash1 crash2 start1',
  'host-takes-the-address-of-a-dead-one': 'crash3 stop2 reuse2 start3',
  'member-returns-after-a-spare-has-stood-in': 'hosts=4 groups=2 crash3 start3',
  'three-grow-to-five-and-lose-two': 'hosts=5 groups=2 size5 loseAny',
  'five-shrink-to-one-and-grow-again': 'hosts=5 members=5 primary=5 size3 size1 size5 crash1+ crash2',
}
