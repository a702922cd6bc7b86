// Two desks sell the seats of one hall while both are offline. When they reconnect, the store applies each sale
// atomically. A buyer whose seat was sold elsewhere gets another seat or a refund.
//
//   coppice dev
//   node examples/ticket-desk.mjs
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { counter, latest, log, openWorkspace, option } from 'coppice/mergeable'
import { connect } from 'coppice'

const url = `coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`
const SEATS = ['A1', 'A2', 'A3', 'A4']
const SEAT = option(latest())
const PRICE = 10

const db = await connect(url)
for (const name of [...SEATS, 'till', 'refunds']) await db.kv.delete(`hall/${name}`)

/** A desk keeps its working copies in a directory, and connects at its first sync. */
async function openDesk(dir) {
  const workspace = await openWorkspace(() => connect(url), { dir, onConflict })
  const seats = new Map()
  for (const name of SEATS) seats.set(name, await workspace.open(`hall/${name}`, SEAT))
  const till = await workspace.open('hall/till', counter())
  const refunds = await workspace.open('hall/refunds', log())

  /**
   * The values that are read here must be unchanged when the sale reaches the store. The till is a counter, which never
   * conflicts.
   */
  function take(t, name, buyer) {
    if (t.read(seats.get(name)) !== null) return false
    t.edit(seats.get(name), (seat) => seat.some.set(buyer))
    t.edit(till, (sum) => sum.add(PRICE))
    return true
  }
  // The whole sale was rolled back. This is a new sale with the same conditions, and it depends only on the seat that
  // it takes.
  function onConflict({ note: { buyer, name } }, t) {
    const other = SEATS.find((each) => seats.get(each).view === null && take(t, each, buyer))
    if (other === undefined) t.edit(refunds, (list) => list.append(buyer))
    console.log(`  ${name} was sold elsewhere: ${buyer} gets ${other ?? 'the money back'}`)
  }
  return {
    sell: (name, buyer) => workspace.txn((t) => take(t, name, buyer), { note: { buyer, name } }),
    sync: () => workspace.sync(),
    close: () => workspace.close(),
  }
}

const dir = await mkdtemp(join(tmpdir(), 'ticket-desk-'))
const north = await openDesk(join(dir, 'north'))
const south = await openDesk(join(dir, 'south'))
console.log('without a network')
console.log('  north sells A1 to Ada:', await north.sell('A1', 'Ada'))
console.log('  north sells A2 to Ben:', await north.sell('A2', 'Ben'))
console.log('  north sells A2 to Fay:', await north.sell('A2', 'Fay'))
console.log('  south sells A1 to Cleo:', await south.sell('A1', 'Cleo'))
console.log('  south sells A3 to Dan:', await south.sell('A3', 'Dan'))
console.log('  south sells A2 to Eve:', await south.sell('A2', 'Eve'))
console.log('north has a network again')
await north.sync()
console.log('south has a network again')
await south.sync()

const hall = await openWorkspace(db, { dir: join(dir, 'hall') })
const viewOf = async (name, type) => (await (await hall.open(`hall/${name}`, type)).pull()).merged
const seated = []
for (const name of SEATS) seated.push(`${name} ${await viewOf(name, SEAT)}`)
console.log(`the hall: ${seated.join(', ')}; in the till: ${await viewOf('till', counter())}`)
for (const each of [north, south, hall]) await each.close()
await db.close()
await rm(dir, { recursive: true })
