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
  </Loggers>
</Configuration>
