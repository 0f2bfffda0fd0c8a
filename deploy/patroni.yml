# For Patroni 4: one of the three members of a region's log.
# Replace the scope, the host names, and the network in pg_hba.
# Passwords come from PATRONI_SUPERUSER_PASSWORD, PATRONI_REPLICATION_PASSWORD, PATRONI_REWIND_PASSWORD and
# PATRONI_RESTAPI_PASSWORD.
scope: orrery-west-us
name: pg1

restapi:
  listen: pg1.internal:8008
  connect_address: pg1.internal:8008
  certfile: /etc/orrery/host.pem
  keyfile: /etc/orrery/host.key
  cafile: /etc/orrery/engines-ca.pem
  authentication:
    username: patroni

# An etcd inside this region: with only the global one, a region that is cut off loses its primary.
etcd3:
  hosts: [pg1.internal:2379, pg2.internal:2379, pg3.internal:2379]
  protocol: https
  cacert: /etc/orrery/engines-ca.pem
  cert: /etc/orrery/host.pem
  key: /etc/orrery/host.key

bootstrap:
  dcs:
    # 20 s is Patroni's lowest ttl, and most of the time that a lost primary costs.
    ttl: 20
    loop_wait: 1
    retry_timeout: 8
    # Every commit is on two of three members, and only a member that has them all is promoted.
    # Not `quorum`: there a deposed primary can still commit through the standby that was not promoted.
    synchronous_mode: true
    synchronous_mode_strict: true
    synchronous_node_count: 1
    # Otherwise an absent member's slot keeps all WAL for 30 minutes, which may fill the primary's disk.
    member_slots_ttl: 0
    postgresql:
      use_pg_rewind: true
      parameters:
        fsync: "on"
        synchronous_commit: "on"
        # Up to three for each shard's leader and standby, and one for each node while a shard has no leader.
        max_connections: 500
        # initdb would shrink both limits with the segments.
        min_wal_size: 80MB
        max_wal_size: 8GB
        # Patroni drops the slot of a member that is away for longer than ttl. The member then catches up only
        # if the primary has written less than this since. Every member needs the disk space.
        wal_keep_size: 16GB
        wal_retrieve_retry_interval: 500ms
        # Commits wait this long for a synchronous standby that hangs, and then for Patroni's next round.
        wal_sender_timeout: 3s
        # With orrery.zone below, this lets Orrery warn of a synchronous standby in the primary's zone.
        # orrery.member_zones: first=zone-a,second=zone-b,third=zone-c
        # Trimming deletes rows, and vacuum makes their space reusable.
        autovacuum_naptime: 15s
        autovacuum_vacuum_cost_limit: 2000
  initdb:
    - encoding: UTF8
    - data-checksums
    # In MB. Until PostgreSQL can recycle segments, every commit waits while it fills a new one with zeros.
    - wal-segsize: "2"
  pg_hba: &access
    - local all postgres peer
    - hostssl all all 10.0.0.0/8 scram-sha-256
    - hostssl replication replicator 10.0.0.0/8 scram-sha-256

postgresql:
  listen: pg1.internal:5432
  connect_address: pg1.internal:5432
  bin_dir: /usr/lib/postgresql/15/bin
  data_dir: /var/lib/postgresql/orrery
  # Otherwise a new or reinitialized member waits for a checkpoint that is spread over minutes.
  basebackup:
    - checkpoint: fast
  authentication:
    superuser:
      username: postgres
      sslmode: verify-full
      sslrootcert: /etc/orrery/engines-ca.pem
    replication:
      username: replicator
      sslmode: verify-full
      sslrootcert: /etc/orrery/engines-ca.pem
    rewind:
      username: rewinder
      sslmode: verify-full
      sslrootcert: /etc/orrery/engines-ca.pem
  parameters:
    # orrery.zone: zone-a
    ssl: "on"
    ssl_cert_file: /etc/orrery/host.pem
    ssl_key_file: /etc/orrery/host.key
  pg_hba: *access
