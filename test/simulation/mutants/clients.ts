// Mutants of the KV store's clients: what a connection releases when it is closed, and how updates of one key are
// ordered.
import type { Mutant } from './mutant.ts'

export const CLIENT_MUTANTS: readonly Mutant[] = [
  {
    // In this mutant, a holder that closes its connection gracefully does not release its lock, so other clients must
    // wait for the lock's ttl.
    name: 'lock kept by a closed connection',
    rule: 'PROTOCOL 9 close',
    edits: [
      {
        file: 'vkv/src/client/locks/held-lock.ts',
        find: 'heldResourcesOf(clerk).add(this.#giveBack)',
        replace: '',
      },
    ],
    scenario: 'holder-closes-its-connection',
    seeds: 1,
  },
  {
    name: 'lock that came while its connection closed',
    rule: 'PROTOCOL 9 close',
    edits: [
      {
        file: 'vkv/src/client/calls/held-resources.ts',
        find: 'this.#all.add(settled)',
        replace: '',
      },
    ],
    scenario: 'connection-closes-while-it-asks-for-a-lock',
    seeds: 3,
  },
  {
    // In this mutant, an update starts from the value that the previous update intended to write. It then writes its
    // own result even if the previous update failed.
    name: 'update that compares nothing',
    rule: 'PROTOCOL 9 update',
    edits: [
      {
        file: 'vkv/src/client/kv/writes/update.ts',
        find: 'return encodeCondPut(this.#key, value, bytes, guards, this.#lifetime)',
        replace: 'return encodePut(this.#key, bytes, { guards }, this.#lifetime)',
      },
    ],
    scenario: 'updates-of-several-clients',
    seeds: 1,
  },
  {
    name: 'session kept by a closed connection',
    rule: 'PROTOCOL 9 close',
    edits: [
      {
        file: 'vkv/src/client/sessions/sessions.ts',
        find: 'session.close({ timeout: FAREWELL_MS })',
        replace: "session.lose('it was closed')",
      },
    ],
    scenario: 'connection-closes-with-a-session',
    seeds: 1,
  },
  {
    name: 'cache kept by a closed connection',
    rule: 'PROTOCOL 9 close',
    edits: [
      {
        file: 'vkv/src/client/cache/cache-holder.ts',
        find: 'heldResourcesOf(this.#clerk).add(this.#giveBack)',
        replace: '',
      },
    ],
    scenario: 'connection-closes-with-a-cache',
    seeds: 1,
  },
  {
    // When its connection closes, a client that waits for a lock leaves the lock's queue explicitly. The end of its
    // session also removes it from the queue. Either mechanism alone would be enough, so the mutant disables both.
    name: 'place kept by a closed connection',
    rule: 'PROTOCOL 9 close',
    edits: [
      {
        file: 'vkv/src/client/sessions/sessions.ts',
        find: 'session.close({ timeout: FAREWELL_MS })',
        replace: "session.lose('it was closed')",
      },
      {
        file: 'vkv/src/client/locks/lock.ts',
        find: 'this.#waiting.leave(this.#holding, this.#session)',
        replace: ';',
      },
    ],
    scenario: 'waiter-closes-its-connection',
    seeds: 1,
  },
  {
    name: 'lock handed out during the farewell',
    rule: 'PROTOCOL 9 close',
    edits: [
      {
        file: 'vkv/src/client/locks/lock.ts',
        find: 'throw closedError(this.#holding.what)\n    const held = new',
        replace: ';\n        const held = new',
      },
    ],
    scenario: 'lock-is-answered-during-the-farewell',
    seeds: 1,
  },
  {
    name: 'lock taken over during the farewell',
    rule: 'PROTOCOL 9 close',
    edits: [
      {
        file: 'vkv/src/client/locks/take-over.ts',
        find: 'if (heldResourcesOf(clerk).closing)',
        replace: 'if (false)',
      },
    ],
    scenario: 'lock-is-answered-during-the-farewell',
    seeds: 1,
  },
]
