// The code that the terminal and the page share: a list and its notes, which are edited locally, and
// are sent and followed whenever there is a network.
import { connect } from 'coppice'
import { latest, list, openWorkspace, record, sharedText } from 'coppice/mergeable'

// Version 2 of the application has one more field. Version 1 keeps that field without showing it.
const DETAILS = {
  1: record({ notes: sharedText() }),
  2: record({ notes: sharedText(), shop: latest() }),
}

/** `dir` holds this person's copies. `show` gets the view and a status after every change. */
export async function openShoppingList(url, dir, show, version = 1) {
  const workspace = await openWorkspace(() => connect(url), { dir })
  const items = await workspace.open('shopping', list())
  const details = await workspace.open('shopping/details', DETAILS[version])
  const closing = new AbortController()

  function render(status = items.isEdited || details.isEdited ? 'not sent yet' : 'all sent') {
    show({ items: items.view, ...details.view }, status)
  }

  async function send() {
    while (!closing.signal.aborted) {
      const copy = [items, details].find((each) => each.isEdited || each.isRestored)
      if (copy === undefined) return render()
      try {
        const outcome = await copy.sync()
        // The key was deleted, or the cluster was restored from a backup: put this copy's data back.
        if (outcome.deleted || outcome.restored) copy.resolve()
        else if (!outcome.merged) return render(`not merged: ${JSON.stringify(outcome)}`)
      } catch {
        // The cluster cannot be reached. The edits are saved, and the next attempt sends them.
        await new Promise((resolve) => setTimeout(resolve, 500))
      }
      render()
    }
  }
  let sending = send()

  async function follow(copy) {
    for await (const _ of copy.live({ signal: closing.signal })) {
      render()
      if (copy.isRestored) sending = sending.then(send)
    }
  }
  const following = [items, details].map((copy) => follow(copy).catch((error) => render(error.message)))

  function edit(copy, change) {
    copy.edit(change)
    render()
    sending = sending.then(send)
  }
  return {
    add: (item) => items.view.includes(item) || edit(items, (draft) => draft.insert(item)),
    remove: (item) => edit(items, (draft) => draft.delete(item)),
    render: () => render(),
    // `set` finds what has changed, so the whole content of a text field can be passed.
    setNotes: (text) => edit(details, (draft) => draft.notes.set(text)),
    setShop: (name) => edit(details, (draft) => draft.shop.set(name)),
    async close() {
      closing.abort()
      await Promise.all([sending, ...following])
      await workspace.close()
    },
  }
}
