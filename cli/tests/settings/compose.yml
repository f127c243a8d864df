# A service's own value takes precedence over the shared one.
x-common: &common
  KAFKA_MIN_INSYNC_REPLICAS: 2
  KAFKA_REPLICA_LAG_TIME_MAX_MS: 10000
services:
  kafka-1:
    build: .
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_REPLICA_LAG_TIME_MAX_MS: 60000
      <<: *common
  shop:
    environment:
      KAFKA_ACKS: 1
