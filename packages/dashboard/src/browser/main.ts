// The dashboard's entry point: it shows the view that the address names, and passes each update to all views.
import { openCharts, showCharts } from './charts/charts.ts'
import { byId, say } from './base/dom.ts'
import { keepFocus } from './base/focus.ts'
import { showEpochs } from './cluster/epochs.ts'
import { openEvents, showEvents } from './cluster/events.ts'
import { showGroups, showGroupsUnknown } from './cluster/groups.ts'
import { openKeyList } from './keys/key-list.ts'
import { openKeyPanel } from './keys/key-panel.ts'
import { addressOf, type Address } from './base/links.ts'
import { openLocks } from './lists/locks.ts'
import { openQueues } from './queues/queues.ts'
import { poller } from './base/requests.ts'
import { loadRights } from './base/rights.ts'
import { showServers, showServersUnknown } from './cluster/servers.ts'
import { follow } from './stream.ts'
import { labelOf } from './base/value-text.ts'
import { showNoVerdict, showVerdict } from './cluster/verdict.ts'
import { openWork } from './lists/work.ts'

type Hosted = 'store' | 'machine'

interface Tab {
  /** What the group must host for this tab to exist. */
  readonly needs?: Hosted
  readonly open: (address: Address) => void
}

const TABS: Readonly<Record<string, Tab>> = {
  cluster: { open: openCharts },
  keys: {
    needs: 'store',
    open: (address) => {
      openKeyList(address)
      openKeyPanel(address)
    },
  },
  locks: { needs: 'store', open: openLocks },
  queues: { needs: 'store', open: openQueues },
  work: { needs: 'machine', open: openWork },
  events: { open: openEvents },
}

/** The views that are not named like their tab. */
const TAB_OF: Partial<Record<Address['view'], string>> = {
  key: 'keys',
  'new-key': 'keys',
  lock: 'locks',
  semaphore: 'locks',
  queue: 'queues',
  jobs: 'queues',
  job: 'queues',
}

const source = byId('source')
/** Undefined until a member of the group has answered. The cluster and its events are shown even if none does. */
let hosted: Hosted | undefined
let title = ''
let healthMark = ''

function navigate(): void {
  const address = addressOf(location.hash)
  const shown = TAB_OF[address.view] ?? address.view
  const { needs = hosted, open } = TABS[shown]!
  if (hosted !== undefined && needs !== hosted) return location.replace('#/cluster')
  for (const [name, tab] of Object.entries(TABS)) {
    const link = byId(`${name}-tab`)
    link.hidden = tab.needs !== undefined && tab.needs !== (hosted ?? 'store')
    link.ariaCurrent = name === shown ? 'page' : null
    byId(`${name}-view`).hidden = name !== shown || needs !== hosted
  }
  title = address.view === 'key' ? labelOf(address.subject) : byId(`${shown}-tab`).textContent
  showTitle()
  if (needs === hosted) open(address)
}

function showTitle(): void {
  say(document.querySelector('title')!, `${healthMark} ${title} – Coppice`)
}

keepFocus()
addEventListener('hashchange', ({ oldURL }) => {
  navigate()
  // The link may have been far down a list, and the next view begins at the top.
  if (addressOf(new URL(oldURL).hash).view !== addressOf(location.hash).view) scrollTo(0, 0)
})
navigate()
poller(byId('group-problem'), 1_000, async () => {
  hosted = await loadRights()
  byId('group-problem').hidden = true
  navigate()
})()
follow(
  (update) => {
    const { from, clusterId, group } = update
    source.className = ''
    say(source, `live from ${from.id}`)
    say(byId('place'), `group ${group} of cluster ${clusterId ?? 'unknown'}`)
    healthMark = showVerdict(update, showCharts(update))
    showTitle()
    showGroups(update)
    showServers(update)
    showEvents(update)
    showEpochs(update)
  },
  (message) => {
    source.className = 'lost'
    say(source, message)
    healthMark = showNoVerdict(message)
    showTitle()
    showServersUnknown()
    showGroupsUnknown()
  },
)
