// Preloaded into a process, this answers look-ups of *.cluster.test without asking a name server: with 127.0.0.1
// where TEST_INSIDE_CLUSTER is set, and with ENOTFOUND elsewhere.
import dns from 'node:dns'

const { lookup } = dns
dns.lookup = (name, options, done) => {
  if (!name.endsWith('.cluster.test')) return lookup(name, options, done)
  if (process.env.TEST_INSIDE_CLUSTER !== undefined) return lookup('127.0.0.1', options, done)
  process.nextTick(done ?? options, Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' }))
}
