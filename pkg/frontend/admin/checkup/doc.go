// Package checkup collects the reports of all daemons for geminga doctor, which may be able to reach only one broker. It opens no
// topic and changes nothing. Whatever does not answer in time is named, and the rest is still answered.
package checkup
