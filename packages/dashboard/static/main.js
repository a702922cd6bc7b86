// The dashboard's entry point: it passes each update to all sections.
import { offerSpans, showCharts } from './charts.js'
import { say } from './dom.js'
import { showEpochs } from './epochs.js'
import { showEvents } from './events.js'
import { showGroups } from './groups.js'
import { browseKeys } from './key-list.js'
import { showServers } from './servers.js'
import { follow } from './stream.js'
import { followTables } from './tables.js'
import { showVerdict } from './verdict.js'

const source = document.querySelector('#source')
const { search } = location

offerSpans(search)
followTables(search)
browseKeys()
follow(
  search,
  (look) => {
    const { from, clusterId, group } = look
    source.className = ''
    say(source, `live from ${from.id}`)
    say(document.querySelector('#place'), `group ${group} of cluster ${clusterId ?? 'unknown'}`)
    const writesPerSecond = showCharts(look)
    showVerdict(look, writesPerSecond)
    showGroups(look)
    showServers(look)
    showEvents(look)
    showEpochs(look)
  },
  (message) => {
    source.className = 'lost'
    say(source, message)
  },
)
