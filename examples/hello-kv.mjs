// The store in one minute: write, read, compare, list, delete.
//
//   coppice dev                    in one terminal
//   node examples/hello-kv.mjs     in another
import { connect } from 'coppice'

const db = await connect(`coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`)

// A write is on the disks of all members when it resolves. Versions grow with every write to the group.
const { version } = await db.kv.put('hello/greeting', 'hello')
console.log('written at version', version > 0)

// A read sees every write that completed before it started, from any client and at any replica.
console.log('read:', await db.kv.get('hello/greeting'))

// An expected outcome, such as a failed comparison, is a return value and not an exception.
const swap = await db.kv.condPut('hello/greeting', 'good morning', 'good evening')
console.log('swapped:', swap.ok, '- it was', swap.ok ? '' : swap.current?.value)

// Values may be JSON. Keys are sorted by their bytes.
const users = db.kv.json()
await users.put('hello/user/1', { name: 'Ada' })
await users.put('hello/user/2', { name: 'Grace' })
for await (const { key, value } of users.range({ prefix: 'hello/user/' })) console.log(key, 'is', value.name)

// A transaction changes several keys atomically.
const moved = await db.kv
  .txn()
  .if('hello/user/1', { exists: true })
  .delete('hello/user/1')
  .delete('hello/user/2')
  .commit()
console.log('both deleted:', moved.ok)

await db.kv.delete('hello/greeting')
await db.close()
