// The HTTP interface that every server offers on its regular port.
export type { BackupStatus, DashboardAction, ServerSupervisor, StartedBy } from '@coppice/monitoring'
