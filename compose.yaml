# A development server: docker compose up --wait
services:
  orrery:
    build: .
    environment:
      # Published ports reach the container from beyond its loopback. With an ORRERY_KEY, clients need TLS.
      ORRERY_ALLOW_PUBLIC_KEY: "true"
      ORRERY_TLS_NAMES: orrery,host.docker.internal
      # The regional ports are published below, so clients can choose their region.
      ORRERY_SINGLE_ENDPOINT: "false"
      # For MongoDB drivers on this machine with replicaSet=globaldb.
      ORRERY_MONGO_ADDRESS: localhost:10255
    # On loopback only, because the default key is public.
    ports:
      - "127.0.0.1:8081-8090:8081-8090" # SQL, its regions, console and management
      - "127.0.0.1:8901:8901" # Gremlin
      - "127.0.0.1:8902:8902" # Table
      - "127.0.0.1:10255:10255" # MongoDB
      - "127.0.0.1:10350:10350" # Cassandra
    volumes:
      - data:/data
    stop_grace_period: 20s

volumes:
  data:
