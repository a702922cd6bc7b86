// Two people edit one shopping list in two terminals, even while the cluster is down.
//
//   coppice dev
//   node examples/shopping-list/terminal.mjs ada
//   node examples/shopping-list/terminal.mjs ben          in a second terminal
//
// "milk" adds milk to the list, and "-milk" removes it. Stop `coppice dev` with Ctrl-C, edit in both terminals, and
// start it again. Ctrl-D exits; the edits are kept for the next run.
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { openShoppingList } from './list.js'

const who = process.argv[2] ?? 'ada'
const url = `coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`
const dir = join(process.env.SHOPPING_LIST_DIR ?? join(tmpdir(), 'shopping-list'), who)

let shown
const shopping = await openShoppingList(url, dir, ({ items }, status) => {
  const line = `${items.join(', ') || 'nothing'} (${status})`
  if (line !== shown) console.log(line)
  shown = line
})
for await (const line of createInterface({ input: process.stdin })) {
  const item = line.trim()
  if (item.startsWith('-')) shopping.remove(item.slice(1).trim())
  else if (item !== '') shopping.add(item)
}
await shopping.close()
