// What the terminal and the page have in common: a list that is edited here at once, and sent and
// followed whenever there is a network.
import { copies, list } from 'coppice/mergeable'
import { connect } from 'coppice'

/**
 * `dir`: where this person's copy is kept. `show` gets the items whenever something has changed, and
 * a word on edits that the others cannot see yet.
 */
export async function openShoppingList(url, dir, show) {
  const shelf = await copies(() => connect(url), { dir })
  const shopping = await shelf.open('shopping', list())
  const closing = new AbortController()
  const tell = (word = shopping.isEdited ? 'not sent yet' : 'all sent') => show(shopping.view, word)

  async function send() {
    while (shopping.isEdited && !closing.signal.aborted) {
      try {
        const outcome = await shopping.sync()
        // Somebody has thrown the whole list away: what is here makes a new one.
        if (outcome.deleted) shopping.resolve()
        else if (!outcome.merged) return tell(`stays here: ${JSON.stringify(outcome)}`)
      } catch {
        // No network. The edits are safe, and go first the next time.
        await new Promise((resolve) => setTimeout(resolve, 500))
      }
    }
    tell()
  }
  let sending = send()

  async function follow() {
    for await (const _ of shopping.live({ signal: closing.signal })) tell()
  }
  const following = follow().catch((error) => tell(error.message))

  function edit(change) {
    shopping.edit(change)
    tell()
    sending = sending.then(send)
  }
  return {
    add: (item) => shopping.view.includes(item) || edit((items) => items.insert(item)),
    remove: (item) => edit((items) => items.delete(item)),
    async close() {
      closing.abort()
      await Promise.all([sending, following])
      await shelf.close()
    },
  }
}
