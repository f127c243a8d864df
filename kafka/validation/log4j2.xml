<Configuration status="ERROR">
  <Appenders>
    <File name="file" fileName="${sys:isrlab.log}">
      <PatternLayout pattern="[%d] %p %m (%c)%n"/>
    </File>
  </Appenders>
  <Loggers>
    <Root level="INFO">
      <AppenderRef ref="file"/>
    </Root>
    <!-- Each change of an ISR or a leader, at the time of the controller. -->
    <Logger name="org.apache.kafka.controller.ReplicationControlManager" level="DEBUG"/>
    <!-- When the checks of the ISR began. -->
    <Logger name="org.apache.kafka.server.util.KafkaScheduler" level="DEBUG"/>
    <Logger name="kafka.utils.KafkaScheduler" level="DEBUG"/>
    <!-- Each heartbeat. It was in the first package up to Kafka 4.0. -->
    <Logger name="kafka.server.BrokerLifecycleManager" level="TRACE"/>
    <Logger name="org.apache.kafka.server.BrokerLifecycleManager" level="TRACE"/>
  </Loggers>
</Configuration>
