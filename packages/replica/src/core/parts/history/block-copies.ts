// Gets a block of the journal from the other servers (PROTOCOL 7 H1): an intact copy, or else a combination of their
// damaged ones.
import { combineCopies } from '../../journal/combine-copies.js'
import type { Block } from '../../journal/mark.js'
import type { Services } from '../../services/services.js'
import type { BlockFetcher, OnBlock } from './block-fetcher.js'

type Needs = Pick<Services, 'bytes' | 'recovered'>

/** The arguments are those of `BlockFetcher.fetch`. */
export function fetchOrCombine(s: Needs, fetcher: BlockFetcher, block: Block, isNeeded: boolean, then: OnBlock): void {
  // Unless a reader waits, a silent spare is asked for ever. That comes last, because it may never return.
  attempt(s, fetcher, block, true, (bytes) => {
    if (bytes !== undefined || isNeeded) then(bytes)
    else attempt(s, fetcher, block, false, then)
  })
}

function attempt(s: Needs, fetcher: BlockFetcher, block: Block, isNeeded: boolean, then: OnBlock): void {
  fetcher.fetch(block, isNeeded, (intact) => {
    const { start, writtenTo } = s.recovered.changes
    const isStored = block.at >= start && block.at < writtenTo
    if (intact !== undefined || !isStored || block.lacksValues === true) then(intact)
    else combine(s, fetcher, block, then)
  })
}

function combine(s: Needs, fetcher: BlockFetcher, block: Block, then: OnBlock): void {
  const { changes: journal, journalIo } = s.recovered
  const peers = fetcher.sources()
  const copies: Uint8Array[] = []
  const add: OnBlock = (copy) => {
    if (copy !== undefined) copies.push(copy)
    const peer = peers.pop()
    if (peer === undefined) then(combineCopies(copies, block.crc, s.bytes.crc32))
    else fetcher.fetchUnverified(block, peer, add)
  }
  journalIo.reader.readRemains(journal.id!, block, add)
}
