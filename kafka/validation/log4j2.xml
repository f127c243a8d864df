<!-- The shutdown hook of Log4j would silence a node at SIGTERM, before its controlled shutdown. -->
<Configuration status="ERROR" shutdownHook="disable">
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
  </Loggers>
</Configuration>
