// Edits one working copy and syncs it, until it is killed: node copies-client.mjs URL DIR KEY
// Says each element that is on the disk, on a line of its own.
import { counter, openWorkspace, record, set } from '@coppice/mergeable'
import { connect } from '@coppice/vkv'

const [url, dir, key] = process.argv.slice(2)
const workspace = await openWorkspace(() => connect(url, { timeout: '60s' }), { dir })
const list = await workspace.open(key, record({ n: counter(), seen: set() }))
for (let i = 0; ; i++) {
  const name = `${process.pid}/${i}`
  list.edit((t) => {
    t.n.add(1)
    t.seen.add(name)
  })
  await list.saved()
  console.log(name)
  if (i % 3 === 2) await list.sync()
}
