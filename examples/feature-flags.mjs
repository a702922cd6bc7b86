// Feature flags that every server keeps in memory and that change everywhere within milliseconds. Each server reads
// them once and then watches them.
//
//   coppice dev
//   node examples/feature-flags.mjs
import { once, EventEmitter } from 'node:events'
import { connect } from 'coppice'

const url = `coppice://${process.env.COPPICE_CONFIG ?? '127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103'}`
const PREFIX = 'flags/'

/** This process's copy of the flags. `isOn` is a map lookup, and `changed` is emitted after each change. */
class Flags extends EventEmitter {
  #flags = new Map()
  #stop = new AbortController()
  #done = Promise.resolve()

  static async open(db) {
    const flags = new Flags()
    let from = 0
    // Reads the current flags page by page. The watch then starts at the first page's index, so that no change is
    // missed.
    for await (const { entries, index } of db.kv.range({ prefix: PREFIX }).pages()) {
      from ||= index
      for (const { key, value } of entries) flags.#flags.set(key, value)
    }
    flags.#done = flags.#follow(db, from)
    return flags
  }

  isOn(name) {
    return this.#flags.get(PREFIX + name) === 'on'
  }

  async close() {
    this.#stop.abort()
    await this.#done
  }

  async #follow(db, from) {
    try {
      for await (const event of db.kv.watch(PREFIX, { from, signal: this.#stop.signal })) {
        if (event.type === 'sync') continue
        // A flag that was deleted or has expired is off.
        if (event.type === 'put') this.#flags.set(event.key, event.value)
        else this.#flags.delete(event.key)
        this.emit('changed', event.key)
      }
    } catch (error) {
      if (error.name !== 'AbortError') this.emit('error', error)
    }
  }
}

const operator = await connect(url)
await operator.kv.put('flags/new-checkout', 'off')

// Two web servers.
const servers = await Promise.all([connect(url), connect(url)])
const flags = await Promise.all(servers.map((db) => Flags.open(db)))
console.log('at first:', flags.map((each) => each.isOn('new-checkout')).join(' '))

const changes = Promise.all(flags.map((each) => once(each, 'changed')))
await operator.kv.put('flags/new-checkout', 'on')
await changes
console.log('turned on:', flags.map((each) => each.isOn('new-checkout')).join(' '))

// The TTL turns this flag off again after one second.
await operator.kv.put('flags/new-checkout', 'on', { ttl: '1s' })
for (const each of flags) while (each.isOn('new-checkout')) await once(each, 'changed')
console.log('a second later:', flags.map((each) => each.isOn('new-checkout')).join(' '))

await Promise.all(flags.map((each) => each.close()))
await Promise.all([operator, ...servers].map((db) => db.close()))
