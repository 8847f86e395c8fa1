lowercaseOutputName: true
includeObjectNames:
  - kafka.controller:type=KafkaController,*
  - kafka.log:type=LogManager,name=OfflineLogDirectoryCount
  - kafka.server:type=BrokerTopicMetrics,name=*
  - kafka.server:type=KafkaServer,name=BrokerState
  - kafka.server:type=ReplicaManager,*
rules:
  - { pattern: 'kafka\.(\w+)<type=(\w+), name=(\w+)PerSec><>Count', name: kafka_$1_$2_$3_total, type: COUNTER }
  - { pattern: 'kafka\.(\w+)<type=(\w+), name=(\w+)><>Value', name: kafka_$1_$2_$3, type: GAUGE }
