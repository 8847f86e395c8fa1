profile_files: [../ipmi.yaml]
evaluation_interval: 1m
tests:
  - name: empty sockets, absent options and missing DCMI are no faults
    interval: 1m
    input_series:
      - { series: 'ipmi_up{job="j", instance="a", collector="ipmi"}', values: 1x20 }
      - { series: 'ipmi_up{job="j", instance="a", collector="dcmi"}', values: 0x20 }
      - { series: 'ipmi_temperature_state{job="j", instance="a", id="1", name="Temp"}', values: 0x20 }
      - { series: 'ipmi_temperature_state{job="j", instance="a", id="2", name="Temp"}', values: NaNx20 }
      - series: 'ipmi_sensor_state{job="j", instance="a", id="7", name="Riser", type="Entity Presence"}'
        values: 2x20
    profile_test:
      - eval_time: 20m
        exp_resources:
          - { name: "BMC a", status: HEALTHY, metrics: { sensors: 2 }, not_monitored: fan }
  - name: a BMC stops responding, while the scrapes succeed
    interval: 1m
    input_series:
      - { series: 'ipmi_up{job="j", instance="a", collector="ipmi"}', values: 1x9 0x10 }
      - { series: 'ipmi_fan_speed_state{job="j", instance="a", id="3", name="FAN1"}', values: 0x9 stale }
    profile_test:
      - eval_time: 13m
      - eval_time: 16m
        exp_resources:
          - { name: "BMC a", status: WARNING, reason: "cannot read" }
  - name: a BMC without readings is not healthy
    interval: 1m
    input_series:
      - { series: 'ipmi_up{job="j", instance="a", collector="ipmi"}', values: 1x20 }
      - { series: 'ipmi_fan_speed_state{job="j", instance="a", id="3", name="FAN1"}', values: NaNx20 }
    profile_test:
      - eval_time: 20m
        exp_resources:
          - { name: "BMC a", status: WARNING, reason: "no sensor" }
  - name: a module without the sensor collector is not healthy
    interval: 1m
    input_series:
      - { series: 'ipmi_up{job="j", instance="a", collector="bmc"}', values: 1x10 }
    profile_test:
      - eval_time: 10m
        exp_resources:
          - { name: "BMC a", status: UNKNOWN, reason: "ipmi_up" }
  - name: a failed fan does not recover by losing its reading
    interval: 1m
    input_series:
      - { series: 'ipmi_up{job="j", instance="a", collector="ipmi"}', values: 1x20 }
      - { series: 'ipmi_fan_speed_state{job="j", instance="a", id="3", name="FAN1"}', values: 0x4 2x5 NaNx9 }
      - { series: 'ipmi_sensor_state{job="j", instance="a", id="5", name="PS1", type="Power Supply"}', values: 0x20 }
    profile_test:
      - eval_time: 9m
        exp_resources:
          - { name: "BMC a", status: CRITICAL, reason: "FAN1" }
      - eval_time: 20m
        exp_resources:
          - { name: "BMC a", status: CRITICAL, reason: "FAN1" }
  - name: the fans and voltages of a server that is powered off do not count
    interval: 1m
    input_series:
      - { series: 'ipmi_up{job="j", instance="a", collector="ipmi"}', values: 1x20 }
      - { series: 'ipmi_chassis_power_state{job="j", instance="a"}', values: 1x4 0x15 }
      - { series: 'ipmi_fan_speed_state{job="j", instance="a", id="3", name="FAN1"}', values: 0x4 2x15 }
      - { series: 'ipmi_voltage_state{job="j", instance="a", id="4", name="12V"}', values: 0x4 2x15 }
    profile_test:
      - eval_time: 20m
        exp_resources:
          - { name: "BMC a", status: WARNING, reason: "powered off" }
  - name: one part after another fails
    interval: 1m
    input_series:
      - { series: 'ipmi_up{job="j", instance="a", collector="ipmi"}', values: 1x45 }
      - { series: 'ipmi_temperature_state{job="j", instance="a", id="1", name="Inlet"}', values: 1x5 0x39 }
      - { series: 'ipmi_voltage_state{job="j", instance="a", id="4", name="12V"}', values: 0x5 2x5 0x33 }
      - series: 'ipmi_sensor_state{job="j", instance="a", id="5", name="PS1", type="Power Supply"}'
        values: 0x11 2x5 0x27
      - series: 'ipmi_sensor_state{job="j", instance="a", id="6", name="Cover", type="Physical Security"}'
        values: 0x17 2x5 0x21
      - series: 'ipmi_sensor_state{job="j", instance="a", id="8", name="SEL", type="Event Logging Disabled"}'
        values: 0x23 2x21
    profile_test:
      - eval_time: 5m
        exp_resources:
          - { name: "BMC a", status: WARNING, reason: "temperature Inlet" }
      - eval_time: 11m
        exp_resources:
          - { name: "BMC a", status: CRITICAL, reason: "12V" }
      - eval_time: 17m
        exp_resources:
          - { name: "BMC a", status: CRITICAL, reason: "PS1 (Power Supply)" }
      - eval_time: 23m
        exp_resources:
          - { name: "BMC a", status: WARNING, reason: "chassis was opened" }
      - eval_time: 45m
        exp_resources:
          - { name: "BMC a", status: WARNING, reason: "event log" }
