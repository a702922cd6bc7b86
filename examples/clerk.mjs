// A clerk is the client of any replicated state machine. It finds the primary, retries through failovers, and gets each
// operation applied exactly once. Operations and replies are bytes. This program uses those of the key-value store, to
// count how often it has run. An application would call `db.kv.update`, which does the same through its clerk.
//
//   coppice dev
//   node examples/clerk.mjs
import { connectClerk } from 'coppice/clerk'
import { decodeGetReply, decodeWriteReply, encodeGet, encodePut } from 'coppice/vkv/core'

const url = `coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`
const KEY = Buffer.from('clerk/runs')

const clerk = await connectClerk(url, { timeout: '60s' })

// Any member answers a query under its lease, and the answer is never out of date.
const found = decodeGetReply(await clerk.read(encodeGet(KEY)))
const runs = found === undefined ? 0 : Number(new TextDecoder().decode(found.value))
console.log(`read ${runs}`)

// The primary replies once all members have the operation on disk. If that reply is lost, the clerk's retry gets the
// stored reply. A `mismatch` thus always means that another client has written in between.
const put = encodePut(KEY, Buffer.from(String(runs + 1)), { ifVersion: found?.version ?? 0 })
console.log(`write ${runs + 1}: ${decodeWriteReply(await clerk.submit(put)).kind}`)

await clerk.close()
