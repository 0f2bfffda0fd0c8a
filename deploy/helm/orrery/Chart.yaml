apiVersion: v2
name: orrery
description: The nodes of one Orrery region. PostgreSQL and etcd run outside this chart.
type: application
version: 0.4.0
appVersion: 0.4.0
