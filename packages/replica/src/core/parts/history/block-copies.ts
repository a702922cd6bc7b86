// Gets a block of the journal from the other servers (PROTOCOL 7 H1): an intact copy, or else a combination of the members'
// damaged ones.
import { combineCopies } from '../../journal/combine-copies.js'
import type { Block } from '../../journal/mark.js'
import type { Services } from '../../services/services.js'
import type { BlockFetcher, OnBlock } from './block-fetcher.js'

type Needs = Pick<Services, 'bytes' | 'options' | 'recovered' | 'role'>

/** The arguments are those of `BlockFetcher.fetch`. */
export function fetchOrCombine(s: Needs, fetcher: BlockFetcher, block: Block, isNeeded: boolean, then: OnBlock): void {
  // Unless a reader waits, a silent spare is asked for ever. That comes last, because it may never return.
  const finish: OnBlock = (bytes) => (bytes !== undefined || isNeeded ? then(bytes) : fetcher.fetch(block, false, then))
  fetcher.fetch(block, true, (intact) => {
    const { start, writtenTo } = s.recovered.changes
    const isStored = block.at >= start && block.at < writtenTo
    if (intact !== undefined || !isStored || block.lacksValues === true) finish(intact)
    else combine(s, fetcher, block, finish)
  })
}

function combine(s: Needs, fetcher: BlockFetcher, block: Block, then: OnBlock): void {
  const { changes: journal, journalIo } = s.recovered
  const peers = s.role.configuration!.members.filter((id) => id !== s.options.id)
  const copies: Uint8Array[] = []
  const add: OnBlock = (copy) => {
    if (copy !== undefined) copies.push(copy)
    const peer = peers.pop()
    if (peer === undefined) then(combineCopies(copies, block.crc, s.bytes.crc32))
    else fetcher.fetchUnverified(block, peer, add)
  }
  journalIo.reader.readLocal(journal.id!, [block], ({ bytes }) => add(bytes))
}
