# A service's own value takes precedence over the shared one.
x-common: &common
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_REPLICA_LAG_TIME_MAX_MS: 10000
services:
  kafka-1:
    build: .
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_REPLICA_LAG_TIME_MAX_MS: 60000
      <<: *common
  kafka-2:
    build: .
    environment:
      KAFKA_NODE_ID: 2
      KAFKA_REPLICA_LAG_TIME_MAX_MS: 60000
      <<: *common
  kafka-3:
    build: .
    environment:
      KAFKA_NODE_ID: 3
      KAFKA_REPLICA_LAG_TIME_MAX_MS: 60000
      <<: *common
  shop:
    environment:
      KAFKA_ACKS: 1
